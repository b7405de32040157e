#pragma once
// Canonical base64 (RFC 4648, section 4): requires padding and unused bits of zero, so that every
// byte string has exactly one encoding.

#include "storage/base/bytes.hpp"

#include <cstddef>
#include <string>
#include <string_view>

namespace cairn::net {

/// Appends `bytes` as base64.
void append_base64(std::string& out, byte_span bytes);

/// Decodes `text` and appends the bytes to `out`. False: not canonical base64 (white space is
/// invalid too); `out` is then unchanged.
[[nodiscard]] bool decode_base64(std::string_view text, std::string& out);

/// Decoded size of `text` if it is valid base64.
[[nodiscard]] std::size_t base64_decoded_bytes(std::string_view text);

}  // namespace cairn::net
