// Parses the JSON bodies of requests that manage streams.
#pragma once

#include "proto/command.hpp"
#include "storage/base/result.hpp"

#include <string>
#include <string_view>

namespace cairn::net {

/// Fills in `c` from the body, according to `c.kind`. For set_defaults, `c.stream` points into
/// `prefix`. invalid_argument names the field.
[[nodiscard]] status parse_command_body(std::string_view body, proto::command& c,
                                        std::string& prefix);

}  // namespace cairn::net
