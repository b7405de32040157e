#include "net/webhook/headers.hpp"

#include "net/text/scan.hpp"
#include "net/tls/openssl.hpp"
#include "storage/base/invalid.hpp"
#include "storage/base/text.hpp"

#include <algorithm>
#include <array>
#include <openssl/evp.h>

namespace cairn::net::webhook {
namespace {

bool is_reserved_header(std::string_view name) {
  constexpr std::array<std::string_view, 12> k_names{
      "connection",          "expect",           "host", "keep-alive", "proxy-authenticate",
      "proxy-authorization", "proxy-connection", "te",   "trailer",    "trailers",
      "transfer-encoding",   "upgrade"};
  return name.starts_with("content-") || name.starts_with("webhook-") ||
         std::ranges::count(k_names, name) > 0;
}

/// Those of ASCII, and U+0080 to U+009F.
bool has_control_character(std::string_view text) {
  const auto is_c1 = [](unsigned char a, unsigned char b) { return a == 0xc2 && b < 0xa0; };
  return std::ranges::any_of(text, [](unsigned char c) { return c < ' ' || c == 0x7f; }) ||
         std::ranges::adjacent_find(text, is_c1) != text.end();
}

/// AES-SIV (RFC 5297), which needs no nonce. Encrypting writes `tag`, and decrypting checks it.
std::optional<std::string> run_siv(bool encrypts, std::string_view key, std::string_view in,
                                   std::string& tag) {
  CAIRN_CHECK(key.size() == 32 && tag.size() == k_tag_bytes && !in.empty(), "wrong sizes for SIV");
  const owned<EVP_CIPHER, EVP_CIPHER_free> kind(EVP_CIPHER_fetch(nullptr, "AES-128-SIV", nullptr));
  const owned<EVP_CIPHER_CTX, EVP_CIPHER_CTX_free> cipher(EVP_CIPHER_CTX_new());
  const auto pass_tag = [&](int how) {
    return EVP_CIPHER_CTX_ctrl(cipher.get(), how, k_tag_bytes, tag.data()) == 1;
  };
  std::string out(in.size(), '\0');
  int size = static_cast<int>(in.size());
  if (kind && cipher &&
      EVP_CipherInit_ex2(cipher.get(), kind.get(), octets(key), nullptr, encrypts ? 1 : 0,
                         nullptr) == 1 &&
      (encrypts || pass_tag(EVP_CTRL_AEAD_SET_TAG)) &&
      EVP_CipherUpdate(cipher.get(), writable_octets(out), &size, octets(in), size) == 1 &&
      EVP_CipherFinal_ex(cipher.get(), writable_octets(out), &size) == 1 &&
      (!encrypts || pass_tag(EVP_CTRL_AEAD_GET_TAG)))
    return out;
  ERR_clear_error();  // or this thread's next TLS call would report it
  return std::nullopt;
}

}  // namespace

result<outbound::field_list> normal_headers(outbound::field_list given) {
  if (given.size() > k_own_headers_max)
    return invalid("there are {}, but the limit is {}", given.size(), k_own_headers_max);
  std::size_t bytes = 0;
  for (auto& [name, value] : given) {
    bytes += name.size() + value.size();
    if (bytes > k_own_header_bytes_max)
      return invalid("names and values have more than {} bytes together", k_own_header_bytes_max);
    if (!is_token(name)) return invalid("a name is not valid; use letters, digits and '-'");
    for (char& c : name)
      c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    if (is_reserved_header(name)) return invalid("{} is reserved for the node; leave it out", name);
    if (has_control_character(value))
      return invalid("the value of {} has a control character, such as a line end", name);
    value = std::string(trimmed(value));
  }
  std::ranges::sort(given);
  const auto twice =
      std::ranges::adjacent_find(given, {}, &outbound::field_list::value_type::first);
  if (twice != given.end()) return invalid("{} is repeated; give it once", twice->first);
  return given;
}

result<std::string> seal(std::string_view key, const outbound::field_list& headers) {
  std::string lines;
  for (const auto& [name, value] : headers)
    lines += fmt::format("{}:{}\n", name, value);
  std::string tag(k_tag_bytes, '\0');
  const auto encrypted = run_siv(true, key, lines, tag);
  if (!encrypted) return error{errc::internal, "this node's OpenSSL cannot encrypt with AES-SIV"};
  return tag + *encrypted;
}

std::optional<outbound::field_list> unseal(std::string_view key, std::string_view sealed) {
  if (sealed.size() <= k_tag_bytes) return std::nullopt;
  std::string tag(sealed.substr(0, k_tag_bytes));
  const auto lines = run_siv(false, key, sealed.substr(k_tag_bytes), tag);
  if (!lines) return std::nullopt;
  outbound::field_list headers;
  for (std::string_view rest = *lines; !rest.empty();) {
    const std::string_view name = take_until(rest, ":");
    headers.emplace_back(name, take_until(rest, "\n"));
  }
  auto normal = normal_headers(std::move(headers));
  return normal ? std::optional(*std::move(normal)) : std::nullopt;
}

}  // namespace cairn::net::webhook
