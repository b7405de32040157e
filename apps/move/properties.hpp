// The file of --config: librdkafka's properties, one NAME=VALUE on each line. Pure.
#pragma once

#include "storage/base/result.hpp"

#include <vector>

namespace cairn::moving {

using properties = std::vector<std::pair<std::string, std::string>>;

/// invalid_argument: a line is malformed, or sets what a move must choose itself. The message has
/// no value, because that may be a password. All names of the result are safe to print.
[[nodiscard]] result<properties> parse_properties(std::string_view file);

/// `text` without the passwords and keys of `given`.
[[nodiscard]] std::string without_secrets(std::string text, const properties& given);

}  // namespace cairn::moving
