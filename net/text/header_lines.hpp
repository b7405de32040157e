#pragma once
// A file of HTTP headers, as people type and save it. Thread-safe.

#include "storage/base/result.hpp"

#include <map>
#include <string>
#include <string_view>

namespace cairn::net {

/// Reads lines `Name: value`, and skips those that are blank or start with '#'. invalid_argument
/// names the line and never shows it, because it may hold a secret.
[[nodiscard]] result<std::map<std::string, std::string>> parse_header_lines(std::string_view file);

}  // namespace cairn::net
