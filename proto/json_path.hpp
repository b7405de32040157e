#pragma once
// Finds one field of a JSON text, by the rules of a filter's path.

#include <optional>
#include <string_view>

namespace cairn::proto {

/// The string, number or literal at a path such as `after.id`, as it is written: a string has its
/// quotes and escapes. If nested members give nothing, a dot may also be part of a name. Of
/// repeated names, the last counts. Objects and arrays count as missing, and `[]` means nothing
/// special. Invalid JSON gives a meaningless result. Thread-safe.
[[nodiscard]] std::optional<std::string_view> find_json_path(std::string_view json,
                                                             std::string_view path);

}  // namespace cairn::proto
