#pragma once
// The form of tokens that the cluster issues: cairn_ID_SECRET. Thread-safe.

#include <string>
#include <string_view>

namespace cairn::net {

/// No JWT starts like this.
inline constexpr std::string_view k_issued_token_start = "cairn_";

/// With a random id, and a secret of 256 bits.
[[nodiscard]] std::string new_issued_token();
[[nodiscard]] bool is_issued_token_id(std::string_view id);
/// Points into `token`. Empty: it has another form.
[[nodiscard]] std::string_view id_of_issued_token(std::string_view token);

/// For text that a client has sent and that is logged or quoted: replaces the secret of each issued
/// token, or what is left of it, and the signature of each JWT with "...".
[[nodiscard]] std::string hide_secrets(std::string_view text);
[[nodiscard]] inline bool has_secret(std::string_view text) {
  return hide_secrets(text) != text;
}

/// 32 bytes.
[[nodiscard]] std::string sha256_of(std::string_view text);

}  // namespace cairn::net
