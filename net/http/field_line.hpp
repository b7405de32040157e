#pragma once
// Small parsers for the text of requests and responses.

#include "net/http/request.hpp"

#include <optional>
#include <string_view>

namespace cairn::net {

/// True for a token (RFC 9110, section 5.6.2), such as a method or field name.
[[nodiscard]] bool is_token_char(char c);
[[nodiscard]] bool is_token(std::string_view text);

/// -1 if `c` is not a hexadecimal digit.
[[nodiscard]] int hex_digit(char c);

/// Removes the text up to and including the next `separator`, and returns the text before it.
/// Without a separator it takes all of `rest`.
[[nodiscard]] std::string_view take_until(std::string_view& rest, std::string_view separator);

/// Parses "name: value" without CRLF. nullopt if there is no token directly before a colon.
[[nodiscard]] std::optional<header_field> parse_field_line(std::string_view line);

}  // namespace cairn::net
