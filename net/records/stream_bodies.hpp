// Parses the JSON bodies of requests that manage streams.
#pragma once

#include "proto/command.hpp"
#include "storage/base/result.hpp"

#include <string>
#include <string_view>

namespace cairn::net {

/// Sets the fields of `c` that the body has for its kind. For set_defaults, the prefix goes to
/// `prefix`. invalid_argument names the field.
[[nodiscard]] status parse_command_body(std::string_view body, proto::command& c,
                                        std::string& prefix);

}  // namespace cairn::net
