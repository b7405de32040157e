#include "net/outbound/url.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <charconv>
#include <curl/curl.h>
#include <memory>

namespace cairn::net::outbound {
namespace {

std::string part_of(CURLU* parsed, CURLUPart part, unsigned flags = 0) {
  char* text = nullptr;
  if (curl_url_get(parsed, part, &text, flags) != CURLUE_OK) return {};
  std::string copy = text;
  curl_free(text);
  return copy;
}

}  // namespace

std::string url::authority() const {
  return port == (tls ? 443 : 80) ? host : fmt::format("{}:{}", host, port);
}

std::string url::origin() const {
  return (tls ? "https://" : "http://") + authority();
}

bool url::is_ip_address() const {
  in_addr address{};
  return host.starts_with('[') || ::inet_pton(AF_INET, host.c_str(), &address) == 1;
}

bool url::is_loopback() const {
  if (host.starts_with('[')) {
    in6_addr address{};
    if (::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &address) != 1) return false;
    return IN6_IS_ADDR_LOOPBACK(&address) ||
           (IN6_IS_ADDR_V4MAPPED(&address) && address.s6_addr[12] == 127);
  }
  if (is_ip_address()) return host.starts_with("127.");
  std::string_view name = host;
  if (name.ends_with('.')) name.remove_suffix(1);
  return name == "localhost" || name.ends_with(".localhost");
}

result<url> parse_url(std::string_view text) {
  const auto invalid = [](std::string_view why) {
    return error{errc::invalid_argument, fmt::format("invalid URL: {}", why)};
  };
  if (std::ranges::any_of(text, [](unsigned char c) { return c <= ' ' || c == 0x7f; }))
    return invalid("it has a space or a control character");
  const std::size_t slashes = text.find("://");
  std::string scheme(text.substr(0, slashes == std::string_view::npos ? 0 : slashes));
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; };
  std::ranges::transform(scheme, scheme.begin(), lower);
  if (scheme != "http" && scheme != "https")
    return invalid("it must start with http:// or https://");
  // libcurl would skip a third slash, and take the path for the host.
  if (text.substr(slashes + 3).starts_with('/')) return invalid("it has no host");

  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  CAIRN_CHECK(parsed != nullptr, "out of memory");
  const CURLUcode code =
      curl_url_set(parsed.get(), CURLUPART_URL, std::string(text).c_str(), CURLU_PATH_AS_IS);
  if (code != CURLUE_OK) return invalid(curl_url_strerror(code));
  url found{.tls = scheme == "https",
            .host = part_of(parsed.get(), CURLUPART_HOST),
            .port = 0,
            .path = part_of(parsed.get(), CURLUPART_PATH),
            .query = part_of(parsed.get(), CURLUPART_QUERY)};
  std::ranges::transform(found.host, found.host.begin(), lower);
  const std::string port = part_of(parsed.get(), CURLUPART_PORT, CURLU_DEFAULT_PORT);
  std::from_chars(port.data(), port.data() + port.size(), found.port);
  if (found.host.empty()) return invalid("it has no host");
  if (found.port == 0) return invalid("expected a port from 1 to 65535");
  return found;
}

std::string percent_encoded(std::string_view text, std::string_view kept) {
  std::string encoded;
  for (const char c : text) {
    const bool plain = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                       c == '-' || c == '.' || c == '_' || c == '~';
    if (plain || kept.contains(c)) {
      encoded += c;
    } else {
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

}  // namespace cairn::net::outbound
