#pragma once
// Small parsers for the text of requests and responses.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

/// True for a token (RFC 9110, section 5.6.2), such as a method or field name.
[[nodiscard]] bool is_token(std::string_view text);

/// -1 if `c` is not a hexadecimal digit.
[[nodiscard]] int hex_digit(char c);

/// Removes the text up to and including the next `separator`, and returns the text before it.
/// Without a separator it takes all of `rest`.
[[nodiscard]] std::string_view take_until(std::string_view& rest, std::string_view separator);

/// Parses an unsigned 64-bit integer: digits only, without sign, fraction or exponent.
[[nodiscard]] std::optional<std::uint64_t> parse_exact_u64(std::string_view text, int base = 10);

/// Decodes percent-escapes and appends to `out`. False: malformed escape.
[[nodiscard]] bool percent_decode(std::string_view text, std::string& out);

/// True if `text` is valid UTF-8.
[[nodiscard]] bool is_utf8(std::string_view text);

/// Maximum length of a stream name in bytes.
inline constexpr std::size_t k_stream_name_bytes_max = 512;

/// True for 1 to k_stream_name_bytes_max characters of A-Z a-z 0-9 . _ - / : @ + = that do not
/// start with '_' and have no empty, "." or ".." part between slashes.
[[nodiscard]] bool is_stream_name(std::string_view name);

}  // namespace cairn::net
