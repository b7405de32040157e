// The key file, the secrets that are derived from it, and signatures as in Standard Webhooks. Pure.
//
// Receivers store the secrets. So neither the derivation nor the meaning of a key file may change.
#pragma once

#include "storage/base/result.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace cairn::net::webhook {

inline constexpr std::size_t k_keys_max = 8;
/// What Standard Webhooks requires of a secret. Shorter keys work, but get a warning.
inline constexpr std::size_t k_good_key_bytes = 24;

/// The keys in a file: at least one, and none is empty. In a text, each line is a key unless it is
/// blank or starts with '#'. A binary or PEM file is one key. invalid_argument never shows a key.
[[nodiscard]] result<std::vector<std::string>> parse_keys(std::string_view file);

/// The 32 bytes that sign the requests of the subscription with this salt.
[[nodiscard]] std::string derive_secret(std::string_view key, std::string_view salt);
/// The 32 bytes that encrypt the headers of the subscription with this name.
[[nodiscard]] std::string derive_header_key(std::string_view key, std::string_view subscription);
/// `whsec_` and the secret in base64.
[[nodiscard]] std::string secret_text(std::string_view secret);
/// Eight hexadecimal digits, by which operators compare the keys of their nodes.
[[nodiscard]] std::string fingerprint_of(std::string_view key);

struct signed_content {
  std::string_view id;
  std::string_view timestamp;
  std::string_view body;
};
/// `v1,` and the HMAC-SHA256 of `id.timestamp.body` in base64.
[[nodiscard]] std::string signature_of(std::string_view secret, const signed_content& content);

}  // namespace cairn::net::webhook
