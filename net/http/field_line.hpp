#pragma once
// Small parsers for the text of requests and responses.

#include <string_view>

namespace cairn::net {

/// True for a token (RFC 9110, section 5.6.2), such as a method or field name.
[[nodiscard]] bool is_token(std::string_view text);

/// -1 if `c` is not a hexadecimal digit.
[[nodiscard]] int hex_digit(char c);

/// Removes the text up to and including the next `separator`, and returns the text before it.
/// Without a separator it takes all of `rest`.
[[nodiscard]] std::string_view take_until(std::string_view& rest, std::string_view separator);

}  // namespace cairn::net
