#include "apps/config/config_values.hpp"

#include "net/text/host_port.hpp"
#include "storage/base/amount.hpp"
#include "storage/base/invalid.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <charconv>
#include <fmt/format.h>
#include <limits>

namespace cairn::apps {

namespace {

bool is_letter_or_digit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool is_ip(const std::string& host) {
  in6_addr address{};
  return inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

std::string in_lower_case(std::string_view text) {
  std::string lower(text);
  std::transform(lower.begin(), lower.end(), lower.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; });
  return lower;
}

/// Resolvers read names such as "10.1" and "0x0" as IP addresses, so those are not names.
bool is_dns_name(const std::string& host) {
  in_addr number{};
  if (!parse_host_name(host) || inet_aton(host.c_str(), &number) != 0) return false;
  if (host.find_first_not_of("0123456789.") == std::string::npos) return false;
  for (std::size_t begin = 0; begin < host.size();) {
    const auto end = std::min(host.find('.', begin), host.size());
    if (end == begin || end - begin > 63 || host[begin] == '-' || host[end - 1] == '-')
      return false;
    begin = end + 1;
  }
  return true;
}

}  // namespace

std::string to_text(const listen_address& address) {
  const bool v6 = address.host.find(':') != std::string::npos;
  return fmt::format("{}{}{}:{}", v6 ? "[" : "", address.host, v6 ? "]" : "", address.port);
}

result<std::uint64_t> parse_number(std::string_view text, std::uint64_t least, std::uint64_t most) {
  std::uint64_t number = 0;
  const auto* last = text.data() + text.size();
  const auto [end, failure] = std::from_chars(text.data(), last, number);
  if (failure != std::errc{} || end != last || number < least || number > most)
    return invalid("'{}': expected a number from {} to {}", text, least, most);
  return number;
}

result<std::uint64_t> parse_bytes(std::string_view text, std::uint64_t least, std::uint64_t most) {
  const auto bytes = bytes_from_text(text);
  if (!bytes || *bytes < least || *bytes > most)
    return invalid(
        "'{}': expected a size from {} to {} bytes, such as 4096, 64KiB, 512MiB, 2GiB or 1TiB",
        text, least, most);
  return *bytes;
}

result<std::uint64_t> parse_milliseconds(std::string_view text) {
  const auto ms = milliseconds_from_text(text);
  if (!ms || *ms > k_duration_ms_max)
    return invalid(
        "'{}': expected a duration, such as 500 (milliseconds), 500ms, 30s, 5m, 12h or 7d", text);
  return *ms;
}

result<std::uint64_t> parse_cluster_flag(const cluster_setting& setting, std::string_view text) {
  if (setting.name.ends_with("_bytes")) return parse_bytes(text, 0, setting.most);
  if (!setting.name.ends_with("_ms")) return parse_number(text, 0, setting.most);
  auto ms = parse_milliseconds(text);
  if (const status valid = ms ? check_setting(setting, *ms) : status(); !valid)
    return invalid("'{}' is {} ms; {}, such as {}", text, *ms, valid.error().detail,
                   setting.most < k_duration_ms_max ? "1h" : "7d");
  return ms;
}

result<listen_address> parse_address(std::string_view text) {
  const net::host_and_port given(text);
  const std::string host(given.bare_host());
  const auto port = parse_number(given.port, 0, 65'535);
  if (!port || !is_ip(host) || (!given.in_brackets() && host.find(':') != std::string::npos))
    return invalid("'{}': expected IP:PORT, such as 127.0.0.1:8080 or [::1]:8080", text);
  return listen_address{host, static_cast<std::uint16_t>(*port)};
}

result<listen_address> parse_peer_address(std::string_view text) {
  const auto name = parse_host_name(text.substr(0, text.rfind(':')));
  auto address = name ? parse_address(fmt::format("0.0.0.0{}", text.substr(name->size())))
                      : parse_address(text);
  if (!address) return invalid("'{}': expected HOST:PORT", text);
  if (address->port == 0) return invalid("'{}': cannot connect to port 0", text);
  if (name) address->host = *name;
  return address;
}

bool is_wildcard(const listen_address& address) {
  in_addr v4{};
  if (inet_pton(AF_INET, address.host.c_str(), &v4) == 1) return v4.s_addr == 0;
  in6_addr v6{};
  return inet_pton(AF_INET6, address.host.c_str(), &v6) == 1 && IN6_IS_ADDR_UNSPECIFIED(&v6);
}

bool is_loopback(const listen_address& address) {
  in_addr v4{};
  if (inet_pton(AF_INET, address.host.c_str(), &v4) == 1) return ntohl(v4.s_addr) >> 24U == 127;
  in6_addr v6{};
  return inet_pton(AF_INET6, address.host.c_str(), &v6) == 1 && IN6_IS_ADDR_LOOPBACK(&v6);
}

result<std::string> parse_node_id(std::string_view text) {
  const bool good = !text.empty() && text.size() <= 64 && is_letter_or_digit(text.front()) &&
                    std::all_of(text.begin(), text.end(), [](char c) {
                      return is_letter_or_digit(c) || c == '.' || c == '_' || c == '-';
                    });
  if (!good)
    return invalid(
        "'{}': expected 1 to 64 letters, digits, '.', '_' or '-', starting with a "
        "letter or digit",
        text);
  return std::string(text);
}

result<std::string> parse_host_name(std::string_view text) {
  const bool good =
      !text.empty() && text.size() <= 253 && std::all_of(text.begin(), text.end(), [](char c) {
        return is_letter_or_digit(c) || c == '.' || c == '_' || c == '-';
      });
  if (!good) return invalid("'{}': expected a host name without a port", text);
  return std::string(text);
}

result<std::string> parse_reachable_host(std::string_view text) {
  const std::string host = in_lower_case(text);
  if (is_ip(host) ? !is_wildcard({host, 0}) : is_dns_name(host)) return host;
  return invalid("'{}': expected a host name or IP address that others can reach, without a port",
                 text);
}

result<std::string> parse_web_origin(std::string_view text) {
  std::string origin = in_lower_case(text);
  if (origin == "*") return origin;
  const std::string_view scheme = origin.starts_with("http://")    ? "http://"
                                  : origin.starts_with("https://") ? "https://"
                                                                   : "";
  const std::string_view authority = std::string_view(origin).substr(scheme.size());
  const bool good = !scheme.empty() && !authority.empty() && authority.front() != ':' &&
                    std::all_of(authority.begin(), authority.end(), [](char c) {
                      return is_letter_or_digit(c) ||
                             std::string_view("._-:[]").find(c) != std::string_view::npos;
                    });
  if (!good)
    return invalid(
        "'{}': expected a web origin, such as https://app.example or http://localhost:3000", text);
  const std::string_view default_port = scheme == "http://" ? ":80" : ":443";
  if (origin.ends_with(default_port)) origin.resize(origin.size() - default_port.size());
  return origin;
}

result<double> parse_share(const std::string& text) {
  double share = -1;
  const char* const end = text.data() + text.size();
  if (std::from_chars(text.data(), end, share).ptr == end && share >= 0 && share <= 1) return share;
  return error{errc::invalid_argument, "'" + text + "': expected a number from 0 to 1"};
}

result<bool> parse_bool(std::string_view text) {
  if (text == "true") return true;
  if (text == "false") return false;
  return invalid("'{}': expected true or false", text);
}

}  // namespace cairn::apps
