#include "net/auth/issued_token.hpp"

#include "net/tls/openssl.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {
namespace {

constexpr std::size_t k_issued_id_digits = 24;
constexpr std::size_t k_issued_secret_digits = 64;
constexpr std::size_t k_issued_secret_at = k_issued_token_start.size() + k_issued_id_digits + 1;
constexpr std::string_view k_issued_digits = "0123456789abcdef";
constexpr std::string_view k_jwt_letters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

std::size_t end_of_letters(std::string_view text, std::size_t from, std::string_view letters) {
  return std::min(text.find_first_not_of(letters, from), text.size());
}

bool starts_issued_token(std::string_view text) {
  return text.size() > k_issued_secret_at && text.starts_with(k_issued_token_start) &&
         is_issued_token_id(text.substr(k_issued_token_start.size(), k_issued_id_digits)) &&
         text[k_issued_secret_at - 1] == '_';
}

/// The start and end of the secret, if `text` starts with an issued token, or with the dot before a
/// JWT's claims. Otherwise they are equal.
std::pair<std::size_t, std::size_t> secret_at_start_of(std::string_view text) {
  if (starts_issued_token(text))
    return {k_issued_secret_at, end_of_letters(text, k_issued_secret_at, k_issued_digits)};
  if (!text.starts_with(".eyJ")) return {};  // {" in base64
  const std::size_t dot = end_of_letters(text, 1, k_jwt_letters);
  if (!text.substr(dot).starts_with('.')) return {};
  return {dot + 1, end_of_letters(text, dot + 1, k_jwt_letters)};
}

}  // namespace

std::string new_issued_token() {
  return fmt::format("{}{}_{}", k_issued_token_start, random_hex(k_issued_id_digits / 2),
                     random_hex(k_issued_secret_digits / 2));
}

bool is_issued_token_id(std::string_view id) {
  return id.size() == k_issued_id_digits && end_of_letters(id, 0, k_issued_digits) == id.size();
}

std::string_view id_of_issued_token(std::string_view token) {
  const bool is_whole = starts_issued_token(token) &&
                        token.size() == k_issued_secret_at + k_issued_secret_digits &&
                        secret_at_start_of(token).second == token.size();
  return is_whole ? token.substr(k_issued_token_start.size(), k_issued_id_digits) : "";
}

// Looks at every place, because a token may start inside what seems to be another.
std::string hide_secrets(std::string_view text) {
  std::vector<bool> is_secret;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const auto [begin, end] = secret_at_start_of(text.substr(at));
    if (begin < end) is_secret.resize(text.size());
    for (std::size_t i = begin; i < end; ++i)
      is_secret[at + i] = true;
  }
  if (is_secret.empty()) return std::string(text);
  std::string shown;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (!is_secret[at]) {
      shown += text[at];
    } else if (!is_secret[at - 1]) {  // no text starts with a secret
      shown += "...";
    }
  }
  return shown;
}

std::string sha256_of(std::string_view text) {
  static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  std::string hash(32, '\0');
  CAIRN_CHECK(
      EVP_Digest(text.data(), text.size(), writable_octets(hash), nullptr, sha256, nullptr) == 1,
      "SHA-256 is not available");
  return hash;
}

}  // namespace cairn::net
