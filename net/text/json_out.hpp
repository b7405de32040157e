#pragma once
// Writes JSON strings and numbers.

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::net {

/// Appends `text` as a JSON string in quotes. Invalid UTF-8 becomes U+FFFD.
void append_json_string(std::string& out, std::string_view text);

/// Appends a decimal number.
void append_number(std::string& out, std::uint64_t value);

/// Appends `"name":`, preceded by a comma unless `out` ends with `{`.
void append_json_key(std::string& out, std::string_view name);

}  // namespace cairn::net
