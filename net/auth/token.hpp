#pragma once
// Bearer tokens: JWT (RFC 7519) signed with RSA, ECDSA or EdDSA. Thread-safe. Errors are
// invalid_argument and never quote a token or a key.

#include "storage/base/result.hpp"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

struct evp_pkey_st;

namespace cairn::net {

inline constexpr std::size_t k_token_bytes_max = 32 * 1024;

struct token_claims {
  std::string subject;
  std::string id;  ///< may be empty
  std::string issuer;
  std::vector<std::string> audiences;
  std::int64_t not_before_s = 0;  ///< Unix time
  std::int64_t expires_s = 0;
};

/// Parses the payload of a token. `sub` and `exp` are required.
[[nodiscard]] result<token_claims> parse_claims(std::string_view json);
/// The claims of a whole token, WITHOUT checking its signature. Fails like parse_claims().
[[nodiscard]] result<token_claims> unverified_claims(std::string_view token);

/// The public keys of a JWKS (RFC 7517).
class token_keys {
public:
  /// Skips keys that are of no use (RFC 7517, section 5). Fails if it has skipped all.
  [[nodiscard]] static result<token_keys> parse(std::string_view jwks);
  /// For a provider's answer: also fails if the set is empty.
  [[nodiscard]] static result<token_keys> parse_fetched(std::string_view jwks);

  /// Returns the payload if one of the keys has signed it. A key's `alg`, or else its type, limits
  /// the algorithm. Keys or addresses of keys inside the token are ignored.
  [[nodiscard]] result<std::string> verify(std::string_view token) const;
  /// True if `token` is a JWT, and names a key that is not here, or there is no key at all.
  [[nodiscard]] bool lacks_key_for(std::string_view token) const;

  [[nodiscard]] bool empty() const { return keys_.empty(); }
  /// "key 'a': REASON" for each skipped key, except those for encryption.
  [[nodiscard]] const std::vector<std::string>& skipped() const { return skipped_; }
  /// In any order.
  [[nodiscard]] bool same_as(const token_keys& other) const;
  /// A short hash of each key with its id and algorithms, sorted and joined by commas.
  [[nodiscard]] std::string fingerprints() const;

private:
  struct entry {
    std::string id;
    std::uint32_t algorithms = 0;  // one bit for each that it may verify
    std::shared_ptr<evp_pkey_st> key;
  };
  static result<token_keys> parse(std::string_view jwks, bool fetched);

  std::vector<entry> keys_;
  std::vector<std::string> skipped_;
};

struct signing_key {
  std::string private_pem;
  std::string jwks;
};
/// A new Ed25519 key.
[[nodiscard]] signing_key create_signing_key();
/// A random id, by which a token can be revoked.
[[nodiscard]] std::string new_token_id();
/// Signs with a key from create_signing_key(). @pre `claims` has one audience.
[[nodiscard]] result<std::string> sign_token(std::string_view private_pem,
                                             const token_claims& claims);

}  // namespace cairn::net
