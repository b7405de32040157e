#include "net/webhook/signing.hpp"

#include "net/text/base64.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "net/tls/openssl.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <openssl/core_names.h>
#include <openssl/evp.h>

namespace cairn::net::webhook {
namespace {

std::string hmac_sha256(std::string_view key, std::initializer_list<std::string_view> parts) {
  CAIRN_CHECK(!key.empty(), "a key is empty");
  const owned<EVP_MAC, EVP_MAC_free> kind(EVP_MAC_fetch(nullptr, "HMAC", nullptr));
  const owned<EVP_MAC_CTX, EVP_MAC_CTX_free> mac(kind ? EVP_MAC_CTX_new(kind.get()) : nullptr);
  std::string digest = "SHA256";
  const std::array settings{
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest.data(), 0),
      OSSL_PARAM_construct_end()};
  bool good = mac && EVP_MAC_init(mac.get(), octets(key), key.size(), settings.data()) == 1;
  for (const std::string_view part : parts)
    good = good && EVP_MAC_update(mac.get(), octets(part), part.size()) == 1;
  std::string out(32, '\0');
  std::size_t size = 0;
  good = good && EVP_MAC_final(mac.get(), writable_octets(out), &size, out.size()) == 1;
  CAIRN_CHECK(good && size == out.size(), "OpenSSL cannot compute HMAC-SHA256");
  return out;
}

std::string in_base64(std::string prefix, std::string_view bytes) {
  append_base64(prefix, as_byte_span(bytes));
  return prefix;
}

/// The lines that are neither blank nor comments. Nothing if the file is binary.
std::optional<std::vector<std::string>> key_lines(std::string_view file) {
  auto text = decode_saved_text(file);
  if (!text) return std::nullopt;
  std::ranges::replace(*text, '\r', '\n');
  if (text->ends_with('\x1a')) text->pop_back();  // the end of a file in DOS
  const auto is_control = [](unsigned char c) { return c < ' ' && c != '\t' && c != '\n'; };
  if (std::ranges::any_of(*text, is_control)) return std::nullopt;
  std::vector<std::string> lines;
  for (std::string_view rest = *text; !rest.empty();) {
    const std::string_view line = trimmed(without_byte_order_mark(take_until(rest, "\n")));
    if (line.empty() || line.starts_with('#')) continue;
    if (!is_utf8(line)) return std::nullopt;
    lines.emplace_back(line);
  }
  if (lines.empty() && !is_utf8(*text)) return std::nullopt;
  return lines;
}

}  // namespace

result<std::vector<std::string>> parse_keys(std::string_view file) {
  std::vector<std::string> keys = key_lines(file).value_or(std::vector{std::string(file)});
  if (keys.empty()) return invalid("it has no key; make one with 'openssl rand -hex 32'");
  // Otherwise the first key would be a line that everybody knows.
  if (keys[0].starts_with("-----BEGIN ")) {
    for (std::size_t i = 1; i < keys.size(); ++i)
      keys[0] += keys[i];
    keys.resize(1);
  }
  if (keys.size() > k_keys_max)
    return invalid("it has {} keys, one on each line; the limit is {}", keys.size(), k_keys_max);
  return keys;
}

std::string derive_secret(std::string_view key, std::string_view salt) {
  return hmac_sha256(key, {"cairn webhook secret ", salt});
}

std::string derive_header_key(std::string_view key, std::string_view subscription) {
  return hmac_sha256(key, {"cairn webhook headers ", subscription});
}

std::string secret_text(std::string_view secret) {
  return in_base64("whsec_", secret);
}

std::string fingerprint_of(std::string_view key) {
  std::string digits;
  for (const char c : hmac_sha256(key, {"cairn webhook fingerprint"}).substr(0, 4))
    digits += fmt::format("{:02x}", static_cast<unsigned char>(c));
  return digits;
}

std::string signature_of(std::string_view secret, const signed_content& content) {
  return in_base64("v1,",
                   hmac_sha256(secret, {content.id, ".", content.timestamp, ".", content.body}));
}

}  // namespace cairn::net::webhook
