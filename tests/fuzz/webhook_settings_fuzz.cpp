// The input is a key file, and a file of headers. Its first line is also an allow list, and the
// second a URL. No key is empty, and no list allows a forbidden address.
#include "net/text/header_lines.hpp"
#include "net/text/scan.hpp"
#include "net/webhook/allow_list.hpp"
#include "net/webhook/headers.hpp"
#include "net/webhook/signing.hpp"
#include "storage/base/check.hpp"

#include <cstdint>

extern "C" int webhook_settings_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn::net;
  std::string_view text(reinterpret_cast<const char*>(data), size);
  if (const auto keys = webhook::parse_keys(text)) {
    CAIRN_CHECK(!keys->empty() && keys->size() <= webhook::k_keys_max, "{} keys", keys->size());
    for (const std::string& key : *keys)
      CAIRN_CHECK(webhook::derive_secret(key, "salt").size() == 32, "a secret has another size");
  }
  const std::string header_key = webhook::derive_header_key("key", "name");
  CAIRN_CHECK(!webhook::unseal(header_key, text), "headers are accepted that nobody has sealed");
  if (const auto lines = parse_header_lines(text); lines && !lines->empty()) {
    const auto headers =
        webhook::normal_headers(outbound::field_list(lines->begin(), lines->end()));
    CAIRN_CHECK(
        !headers || webhook::unseal(header_key, *webhook::seal(header_key, *headers)) == *headers,
        "sealed headers come back changed");
  }
  const auto list = webhook::allow_list::parse(take_until(text, "\n"));
  if (!list) return 0;
  const auto where = list->check_url(take_until(text, "\n"));
  if (!where) return 0;
  const auto address = webhook::ip_address::parse(where->host);
  CAIRN_CHECK(!address || scope_of(*address) != webhook::address_scope::forbidden,
              "a URL with a forbidden address is allowed");
  CAIRN_CHECK(!list->check_address(*where, "169.254.0.1"), "a link-local address is allowed");
  return 0;
}
