// The headers that a user adds to a webhook, and the form in which they are stored. Pure.
//
// That form is in logs and backups, so it never changes: see
// docs/internals/formats/subscriptions.md.
#pragma once

#include "net/outbound/client.hpp"

namespace cairn::net::webhook {

inline constexpr std::size_t k_own_headers_max = 16;
inline constexpr std::size_t k_own_header_bytes_max = 8192;  ///< all names and values
/// Sealed headers start with a tag, which identifies them and cannot be decrypted.
inline constexpr int k_tag_bytes = 16;

/// Sorted, with names in lower case and without space around values.
/// invalid_argument never shows a value.
[[nodiscard]] result<outbound::field_list> normal_headers(outbound::field_list given);

/// Encrypts. Equal input gives equal bytes, so applying can compare headers without a key.
/// @pre `key` is from derive_header_key(); `headers` are normal, and not empty.
/// internal: OpenSSL lacks the cipher.
[[nodiscard]] result<std::string> seal(std::string_view key, const outbound::field_list& headers);
/// Normal headers. Nothing: it has another key, or is damaged.
[[nodiscard]] std::optional<outbound::field_list> unseal(std::string_view key,
                                                         std::string_view sealed);

}  // namespace cairn::net::webhook
