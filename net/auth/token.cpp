#include "net/auth/token.hpp"

#include "net/auth/policy.hpp"
#include "net/text/base64.hpp"
#include "net/text/json_out.hpp"
#include "net/text/saved_text.hpp"
#include "net/tls/pem.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <fmt/format.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <set>
#include <simdjson.h>

namespace cairn::net {

namespace {

namespace dom = simdjson::dom;
using owned_digest = owned<EVP_MD_CTX, EVP_MD_CTX_free>;

constexpr std::size_t k_keys_max = 256;
constexpr std::size_t k_keys_tried_max = 32;  // for one token

/// RFC 7518, section 3, and RFC 8037; RFC 9864 has the last two names.
struct signature_algorithm {
  std::string_view name;
  std::string_view key_type;
  std::string_view curve;
  const EVP_MD* (*hash)() = nullptr;
  std::size_t number_bytes = 0;  // of each half of an ECDSA signature
};
constexpr auto k_algorithms = std::to_array<signature_algorithm>({
    {"RS256", "RSA", "", EVP_sha256},
    {"ES256", "EC", "P-256", EVP_sha256, 32},
    {"EdDSA", "OKP", "Ed25519"},
    {"RS384", "RSA", "", EVP_sha384},
    {"RS512", "RSA", "", EVP_sha512},
    {"PS256", "RSA", "", EVP_sha256},
    {"PS384", "RSA", "", EVP_sha384},
    {"PS512", "RSA", "", EVP_sha512},
    {"ES384", "EC", "P-384", EVP_sha384, 48},
    {"ES512", "EC", "P-521", EVP_sha512, 66},
    {"EdDSA", "OKP", "Ed448"},
    {"Ed25519", "OKP", "Ed25519"},
    {"Ed448", "OKP", "Ed448"},
});

std::string to_base64url(std::string_view bytes) {
  std::string text;
  append_base64(text, as_byte_span(bytes));
  std::erase(text, '=');
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return text;
}

/// Empty if it is invalid.
std::string from_base64url(std::string_view encoded) {
  if (encoded.find_first_of("+/=") != encoded.npos) return {};
  std::string text(encoded);
  std::ranges::replace(text, '-', '+');
  std::ranges::replace(text, '_', '/');
  text.append((4 - text.size() % 4) % 4, '=');
  std::string bytes;
  return decode_base64(text, bytes) ? bytes : std::string();
}

/// Some providers pad the numbers of their keys, or use the other alphabet.
std::string from_any_base64(std::string_view encoded) {
  std::string text(encoded.substr(0, encoded.find_last_not_of('=') + 1));
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return from_base64url(text);
}

/// Refuses repeated names: the signer may have meant the other one.
bool parse_object(dom::parser& parser, std::string_view json, dom::object& out) {
  if (json.empty() || parser.parse(json.data(), json.size()).get(out)) return false;
  std::set<std::string_view> names;
  for (const auto member : out) {
    if (!names.insert(member.key).second) return false;
  }
  return true;
}

bool has(dom::object object, const char* name) {
  return object[name].error() == simdjson::SUCCESS;
}

/// Empty if it is missing or not a string.
std::string_view text_at(dom::object object, const char* name) {
  std::string_view text;
  return object[name].get(text) ? std::string_view() : text;
}

bool time_at(dom::object object, const char* name, std::int64_t& out) {
  constexpr double k_year_10000_s = 253'402'300'800;
  double seconds = 0;
  if (object[name].get(seconds) || seconds < 0 || seconds >= k_year_10000_s) return false;
  out = static_cast<std::int64_t>(seconds);
  return true;
}

owned<BIGNUM, BN_free> number_of(std::string_view bytes) {
  return owned<BIGNUM, BN_free>(BN_bin2bn(octets(bytes), static_cast<int>(bytes.size()), nullptr));
}

bool is_for_signatures(dom::object jwk) {
  if (has(jwk, "use") && text_at(jwk, "use") != "sig") return false;
  dom::array operations;
  if (jwk["key_ops"].get(operations) || operations.size() == 0) return true;
  for (const auto one : operations) {
    if (std::string_view text; !one.get(text) && (text == "verify" || text == "sign")) return true;
  }
  return false;
}

/// One bit for each of k_algorithms. None for keys with another algorithm.
std::uint32_t algorithms_of(dom::object jwk) {
  std::uint32_t bits = 0;
  for (std::size_t i = 0; i < k_algorithms.size(); ++i) {
    const signature_algorithm& one = k_algorithms[i];
    if (one.key_type == text_at(jwk, "kty") &&
        (one.curve.empty() || one.curve == text_at(jwk, "crv")) &&
        (!has(jwk, "alg") || one.name == text_at(jwk, "alg"))) {
      bits |= 1U << i;
    }
  }
  return bits;
}

/// For an RSA key that has only `x5c`. The key set vouches for it, so the issuer is not checked.
EVP_PKEY* rsa_key_in_certificate(dom::object jwk) {
  std::string_view encoded;
  if (jwk["x5c"].at(0).get(encoded)) return nullptr;
  const auto chain = parse_certificates(from_any_base64(encoded));
  owned_key key(chain ? X509_get_pubkey(chain->front().get()) : nullptr);
  const bool good = key && EVP_PKEY_is_a(key.get(), "RSA") == 1 &&
                    EVP_PKEY_get_bits(key.get()) >= 2048 && EVP_PKEY_get_bits(key.get()) <= 8192;
  return good ? key.release() : nullptr;
}

/// Null if it is damaged or weak.
EVP_PKEY* public_key_of(dom::object jwk, const signature_algorithm& algorithm) {
  const auto bytes = [&](const char* name) { return from_any_base64(text_at(jwk, name)); };
  const std::string x = bytes("x");
  if (algorithm.key_type == "OKP") {
    const int type = algorithm.curve == "Ed448" ? EVP_PKEY_ED448 : EVP_PKEY_ED25519;
    return EVP_PKEY_new_raw_public_key(type, nullptr, octets(x), x.size());
  }
  const bool rsa = algorithm.key_type == "RSA";
  if (rsa && !has(jwk, "n")) return rsa_key_in_certificate(jwk);
  const auto n = number_of(bytes("n"));
  const auto e = number_of(bytes("e"));
  // Some encoders drop the leading zeros of a coordinate.
  const auto padded = [&](const std::string& number) {
    return std::string(algorithm.number_bytes - std::min(algorithm.number_bytes, number.size()),
                       '\0') +
           number;
  };
  const std::string point = '\x04' + padded(x) + padded(bytes("y"));
  const owned<OSSL_PARAM_BLD, OSSL_PARAM_BLD_free> build(OSSL_PARAM_BLD_new());
  if (rsa) {
    if (BN_num_bits(n.get()) < 2048 || BN_num_bits(n.get()) > 8192) return nullptr;
    if (!BN_is_odd(e.get()) || BN_is_one(e.get()) || BN_num_bits(e.get()) > 64) return nullptr;
    OSSL_PARAM_BLD_push_BN(build.get(), "n", n.get());
    OSSL_PARAM_BLD_push_BN(build.get(), "e", e.get());
  } else {
    OSSL_PARAM_BLD_push_utf8_string(build.get(), "group", algorithm.curve.data(),
                                    algorithm.curve.size());
    OSSL_PARAM_BLD_push_octet_string(build.get(), "pub", point.data(), point.size());
  }
  const owned<OSSL_PARAM, OSSL_PARAM_free> parameters(OSSL_PARAM_BLD_to_param(build.get()));
  const owned<EVP_PKEY_CTX, EVP_PKEY_CTX_free> context(
      EVP_PKEY_CTX_new_from_name(nullptr, rsa ? "RSA" : "EC", nullptr));
  EVP_PKEY* key = nullptr;
  if (EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1) {
    return nullptr;
  }
  return key;
}

/// Refuses private, unknown, damaged and weak keys.
result<std::shared_ptr<EVP_PKEY>> usable_key_of(dom::object jwk) {
  if (has(jwk, "d") || has(jwk, "k"))
    return invalid("it is not a public key, so its secret is exposed and must not be used again");
  const auto first = static_cast<std::size_t>(std::countr_zero(algorithms_of(jwk)));
  if (first >= k_algorithms.size()) return invalid("its type, curve or algorithm is not supported");
  owned_key key(public_key_of(jwk, k_algorithms[first]));
  ERR_clear_error();
  if (key) return std::shared_ptr<EVP_PKEY>(std::move(key));
  return invalid("it is invalid{}",
                 text_at(jwk, "kty") == "RSA" ? "; RSA keys must have 2048 to 8192 bits" : "");
}

/// JWS puts the two numbers of an ECDSA signature side by side; OpenSSL wants DER.
std::string ecdsa_der(std::string_view signature, std::size_t number_bytes) {
  if (signature.size() != 2 * number_bytes) return {};
  const owned<ECDSA_SIG, ECDSA_SIG_free> pair(ECDSA_SIG_new());
  ECDSA_SIG_set0(pair.get(), number_of(signature.substr(0, number_bytes)).release(),
                 number_of(signature.substr(number_bytes)).release());
  std::string der(static_cast<std::size_t>(i2d_ECDSA_SIG(pair.get(), nullptr)), '\0');
  unsigned char* to = writable_octets(der);
  i2d_ECDSA_SIG(pair.get(), &to);
  return der;
}

bool has_signed(EVP_PKEY* key, const signature_algorithm& algorithm, std::string_view text,
                std::string signature) {
  if (algorithm.key_type == "EC") signature = ecdsa_der(signature, algorithm.number_bytes);
  const owned_digest digest(EVP_MD_CTX_new());
  const EVP_MD* const hash = algorithm.hash != nullptr ? algorithm.hash() : nullptr;
  EVP_PKEY_CTX* context = nullptr;  // belongs to `digest`
  bool good = EVP_DigestVerifyInit(digest.get(), &context, hash, nullptr, key) == 1;
  if (good && algorithm.name.starts_with("PS")) {
    good = EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PSS_PADDING) == 1 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(context, RSA_PSS_SALTLEN_AUTO) == 1;
  }
  good = good && EVP_DigestVerify(digest.get(), octets(signature), signature.size(), octets(text),
                                  text.size()) == 1;
  ERR_clear_error();
  return good;
}

bool parse_header(dom::parser& parser, std::string_view token, dom::object& header) {
  return token.size() <= k_token_bytes_max && std::ranges::count(token, '.') == 2 &&
         parse_object(parser, from_base64url(token.substr(0, token.find('.'))), header);
}

/// The array `keys`, which points into `parser`.
result<dom::array> parse_key_list(dom::parser& parser, std::string_view jwks) {
  const auto text = decode_saved_text(jwks);
  if (!text) return text.error();
  dom::object root;
  if (!parse_object(parser, *text, root)) {
    const auto why = parser.parse(*text).error();
    return invalid(R"(expected {{"keys":[...]}}, found {})",
                   why == simdjson::EMPTY                          ? "nothing"
                   : why == simdjson::UTF8_ERROR                   ? "text that is not UTF-8"
                   : text->find("-----BEGIN") != std::string::npos ? "PEM"
                   : why != simdjson::SUCCESS                      ? "text that is not valid JSON"
                                              : "other JSON, or a repeated name");
  }
  if (const auto address = text_at(root, "jwks_uri"); !address.empty())
    return invalid("this is a discovery document; the keys are at {}", clean_text(address, 200));
  dom::array list;
  if (root["keys"].get(list) || list.size() > k_keys_max)
    return invalid(R"(expected {{"keys":[...]}} with at most {} keys)", k_keys_max);
  return list;
}

/// The `x` of an Ed25519 key. Its first 8 characters are the key's id.
std::string public_text_of(const EVP_PKEY* key) {
  std::string bytes(32, '\0');
  std::size_t size = bytes.size();
  CAIRN_CHECK(EVP_PKEY_get_raw_public_key(key, writable_octets(bytes), &size) == 1, "not Ed25519");
  return to_base64url(bytes);
}

}  // namespace

result<token_claims> parse_claims(std::string_view json) {
  dom::parser parser;
  dom::object object;
  if (!parse_object(parser, json, object))
    return invalid("the token's claims are not a JSON object without duplicate keys");
  token_claims claims;
  claims.subject = text_at(object, "sub");
  claims.id = text_at(object, has(object, "jti") ? "jti" : "uti");  // the latter from Entra ID
  claims.issuer = text_at(object, "iss");
  if (dom::array list; !object["aud"].get(list)) {
    for (const auto one : list) {
      if (std::string_view text; !one.get(text)) claims.audiences.emplace_back(text);
    }
  } else if (!has(object, "aud") && text_at(object, "token_use") == "access") {
    claims.audiences.emplace_back(text_at(object, "client_id"));  // as Cognito names it
  } else {
    claims.audiences.emplace_back(text_at(object, "aud"));
  }
  if (!is_subject_name(claims.subject)) return invalid("the token has no valid 'sub'");
  if (has(object, "jti") && !is_subject_name(claims.id)) {
    return invalid("the token has no valid 'jti'");  // it could not be revoked
  }
  if (!time_at(object, "exp", claims.expires_s)) return invalid("the token has no valid 'exp'");
  if (has(object, "nbf") && !time_at(object, "nbf", claims.not_before_s))
    return invalid("the token has no valid 'nbf'");
  return claims;
}

result<token_claims> unverified_claims(std::string_view token) {
  if (std::ranges::count(token, '.') != 2) return invalid("expected three parts");
  token.remove_prefix(token.find('.') + 1);
  return parse_claims(from_base64url(token.substr(0, token.find('.'))));
}

result<token_keys> token_keys::parse(std::string_view jwks) {
  return parse(jwks, false);
}

result<token_keys> token_keys::parse_fetched(std::string_view jwks) {
  return parse(jwks, true);
}

result<token_keys> token_keys::parse(std::string_view jwks, bool fetched) {
  dom::parser parser;
  const auto list = parse_key_list(parser, jwks);
  if (!list) return list.error();
  token_keys made;
  std::size_t number = 0;
  for (const auto element : *list) {
    ++number;
    dom::object jwk;
    if (element.get(jwk)) {
      made.skipped_.push_back(fmt::format("key {}: it is not a JSON object", number));
      continue;
    }
    if (!is_for_signatures(jwk)) continue;
    const std::string id(text_at(jwk, "kid"));
    if (const auto key = usable_key_of(jwk)) {
      made.keys_.push_back({id, algorithms_of(jwk), *key});
    } else {
      const auto name =
          id.empty() ? std::to_string(number) : fmt::format("'{}'", clean_text(id, 80));
      made.skipped_.push_back(fmt::format("key {}: {}", name, key.error().detail));
    }
  }
  if (made.empty() && (number > 0 || fetched)) {
    return invalid("no key is for signatures with RSA (2048 to 8192 bits), ECDSA or EdDSA{}",
                   made.skipped_.empty() ? "" : "; " + made.skipped_.front());
  }
  return made;
}

result<std::string> token_keys::verify(std::string_view token) const {
  dom::parser parser;
  dom::object header;
  if (!parse_header(parser, token, header)) return invalid("the token is not a JWT");
  if (has(header, "crit")) return invalid("the token's 'crit' header is not supported");
  const auto first = token.find('.');
  const auto second = token.rfind('.');
  const std::string signature = from_base64url(token.substr(second + 1));
  std::size_t tried = 0;
  for (std::size_t i = 0; i < k_algorithms.size(); ++i) {
    if (k_algorithms[i].name != text_at(header, "alg")) continue;
    for (const entry& one : keys_) {
      if ((one.algorithms >> i & 1U) == 0) continue;
      if (has(header, "kid") && one.id != text_at(header, "kid")) continue;
      if (++tried <= k_keys_tried_max &&
          has_signed(one.key.get(), k_algorithms[i], token.substr(0, second), signature)) {
        return from_base64url(token.substr(first + 1, second - first - 1));
      }
    }
  }
  return invalid("the token is not signed by a key that this node trusts");
}

bool token_keys::lacks_key_for(std::string_view token) const {
  dom::parser parser;
  dom::object header;
  if (!parse_header(parser, token, header)) return false;
  if (!has(header, "kid")) return empty();
  return std::ranges::count(keys_, text_at(header, "kid"), &entry::id) == 0;
}

bool token_keys::same_as(const token_keys& other) const {
  if (!std::ranges::is_permutation(skipped_, other.skipped_)) return false;
  return std::ranges::is_permutation(keys_, other.keys_, [](const entry& a, const entry& b) {
    return a.id == b.id && a.algorithms == b.algorithms &&
           EVP_PKEY_eq(a.key.get(), b.key.get()) == 1;
  });
}

std::string token_keys::fingerprints() const {
  std::set<std::string> all;
  for (const entry& one : keys_) {
    std::string der(static_cast<std::size_t>(std::max(i2d_PUBKEY(one.key.get(), nullptr), 0)),
                    '\0');
    unsigned char* end = writable_octets(der);
    if (!der.empty()) i2d_PUBKEY(one.key.get(), &end);
    der += fmt::format("{} {}", one.algorithms, one.id);
    all.insert(fmt::format("{:08x}", checksum32(as_byte_span(der))));
  }
  return fmt::format("{}", fmt::join(all, ", "));
}

signing_key create_signing_key() {
  const owned_key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
  CAIRN_CHECK(key != nullptr, "cannot create a key: {}", take_openssl_error());
  const auto jwk = fmt::format(R"({{"kty":"OKP","crv":"Ed25519","kid":"{0:.8}","x":"{0}"}})",
                               public_text_of(key.get()));
  return {to_pem(*key), "{\"keys\":[\n" + jwk + "\n]}\n"};
}

std::string new_token_id() {
  return random_hex(12);
}

result<std::string> sign_token(std::string_view private_pem, const token_claims& claims) {
  const auto key = parse_private_key(private_pem);
  if (!key || EVP_PKEY_is_a(key->get(), "ED25519") != 1)
    return invalid("expected an Ed25519 key in PEM format");
  auto payload = fmt::format(R"({{"nbf":{},"exp":{})", claims.not_before_s, claims.expires_s);
  const auto add = [&](const char* name, const std::string& value) {
    append_json_key(payload, name);
    append_json_string(payload, value);
  };
  add("sub", claims.subject);
  add("jti", claims.id);
  add("iss", claims.issuer);
  add("aud", claims.audiences.at(0));
  const auto header =
      fmt::format(R"({{"alg":"EdDSA","typ":"JWT","kid":"{:.8}"}})", public_text_of(key->get()));
  const std::string text = to_base64url(header) + '.' + to_base64url(payload + '}');
  std::string signature(64, '\0');
  std::size_t size = signature.size();
  const owned_digest digest(EVP_MD_CTX_new());
  if (EVP_DigestSignInit(digest.get(), nullptr, nullptr, nullptr, key->get()) != 1 ||
      EVP_DigestSign(digest.get(), writable_octets(signature), &size, octets(text), text.size()) !=
          1) {
    return invalid("cannot sign: {}", take_openssl_error());
  }
  return text + '.' + to_base64url(signature);
}

}  // namespace cairn::net
