#include "net/tls/pem.hpp"

#include "net/text/base64.hpp"
#include "net/text/saved_text.hpp"
#include "net/text/scan.hpp"
#include "net/tls/watched_files.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>

namespace cairn::net {

namespace {

struct pem_block {
  std::string label;  // empty: the file has no PEM, and `der` is all of it
  std::string der{};  // empty: damaged
  bool encrypted = false;
};

/// Text that was copied out of JSON has \n in place of its line ends.
std::string with_real_line_ends(std::string_view text) {
  std::string out;
  while (!text.empty())
    out.append(take_until(text, "\\n")).append("\n");
  return out;
}

std::vector<pem_block> pem_blocks_of(std::string_view file) {
  constexpr std::string_view k_begin = "-----BEGIN ";
  constexpr std::string_view k_dashes = "-----";
  const auto decoded = decode_saved_text(file);
  const std::string text = with_real_line_ends(decoded ? *decoded : file);
  if (!text.contains(k_begin)) return {{.label = "", .der = std::string(file)}};
  std::vector<pem_block> blocks;
  for (std::string_view rest = text; rest.contains(k_begin);) {
    auto before = take_until(rest, k_begin);
    before.remove_prefix(before.find_last_of("\r\n") + 1);
    // A block that somebody has commented out must stay untrusted.
    if (before.find_first_not_of(" \t\"'\xef\xbb\xbf") != std::string_view::npos) continue;
    pem_block block{.label = std::string(take_until(rest, k_dashes).substr(0, 64))};
    const std::string end = "-----END " + block.label + "-----";
    const bool ends = rest.contains(end);
    std::string body(take_until(rest, end));
    block.encrypted = block.label.starts_with("ENCRYPTED") || body.contains(",ENCRYPTED");
    std::erase_if(body, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
    if (!ends || !decode_base64(body, block.der)) block.der.clear();
    blocks.push_back(std::move(block));
  }
  return blocks;
}

}  // namespace

result<certificate_list> parse_certificates(std::string_view file) {
  certificate_list all;
  for (const pem_block& block : pem_blocks_of(file)) {
    if (!block.label.empty() && !block.label.ends_with("CERTIFICATE")) continue;
    const unsigned char* at = octets(block.der);
    owned_certificate next(d2i_X509_AUX(nullptr, &at, std::ssize(block.der)));
    ERR_clear_error();
    if (!next && block.label.empty()) break;
    if (!next) return invalid("certificate {} is damaged or cut off", all.size() + 1);
    all.push_back(std::move(next));
  }
  if (all.empty()) return invalid("expected certificates in PEM format");
  return all;
}

result<owned_key> parse_private_key(std::string_view file) {
  for (const pem_block& block : pem_blocks_of(file)) {
    if (!block.label.empty() && !block.label.ends_with("PRIVATE KEY")) continue;
    if (block.encrypted) return invalid("the key has a password; 'openssl pkey' removes it");
    const unsigned char* at = octets(block.der);
    owned_key key(d2i_AutoPrivateKey(nullptr, &at, std::ssize(block.der)));
    ERR_clear_error();
    if (key) return key;
    if (!block.label.empty()) return invalid("the key is damaged, or not in a format for TLS");
  }
  return invalid("it contains no private key in PEM format");
}

bool order_chain(certificate_list& chain, const EVP_PKEY& key) {
  const auto move_up = [&](certificate_list::iterator to, const auto& fits) {
    const auto found = std::find_if(to, chain.end(), fits);
    ERR_clear_error();
    if (found != chain.end()) std::iter_swap(to, found);
    return found != chain.end();
  };
  const auto is_own = [&](const auto& one) { return X509_check_private_key(one.get(), &key) == 1; };
  if (!move_up(chain.begin(), is_own)) return false;
  for (auto last = chain.begin(); last + 1 != chain.end(); ++last) {
    move_up(last + 1, [&](const auto& one) {
      return X509_check_issued(one.get(), last->get()) == X509_V_OK;
    });
  }
  return true;
}

status check_ca_file(const std::string& path) {
  if (path.empty()) return {};
  const auto text = read_small_file(path);
  if (!text) return text.error();
  const auto all = parse_certificates(*text);
  if (!all) return error{errc::invalid_argument, path + ": " + all.error().detail};
  if (text->find("-----BEGIN ") != std::string::npos) return {};
  // libcurl reads the file itself, and is stricter than we are.
  return error{errc::invalid_argument, path + ": expected PEM in ASCII, not DER or UTF-16"};
}

}  // namespace cairn::net
