#include "net/webhook/address.hpp"

#include "net/text/scan.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <string>

namespace cairn::net::webhook {
namespace {

constexpr std::size_t k_v4_at = 12;
constexpr ip_address k_mapped{{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}};

bool is_in(const ip_address& address, std::initializer_list<std::string_view> networks) {
  return std::ranges::any_of(networks, [&address](std::string_view text) {
    const auto network = ip_network::parse(text);
    CAIRN_CHECK(network.has_value(), "{} is not a network", text);
    return network->contains(address);
  });
}

ip_address embedded_v4(const ip_address& address, std::size_t at) {
  ip_address inner = k_mapped;
  std::copy_n(&address.bytes.at(at), 4, &inner.bytes.at(k_v4_at));
  return inner;
}

address_scope scope_of_v4(const ip_address& address) {
  // The single addresses are the metadata services of Alibaba Cloud, Azure and Oracle Cloud.
  if (is_in(address, {"0.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3", "100.100.100.200",
                      "168.63.129.16", "192.0.0.192"}))
    return address_scope::forbidden;
  if (is_in(address, {"127.0.0.0/8"})) return address_scope::loopback;
  if (is_in(address, {"10.0.0.0/8", "100.64.0.0/10", "172.16.0.0/12", "192.0.0.0/24",
                      "192.0.2.0/24", "192.88.99.0/24", "192.168.0.0/16", "198.18.0.0/15",
                      "198.51.100.0/24", "203.0.113.0/24"}))
    return address_scope::internal;
  return address_scope::global;
}

/// The loopback address of a translator is not ours.
address_scope scope_behind(const ip_address& inner) {
  const address_scope scope = scope_of_v4(inner);
  return scope == address_scope::loopback ? address_scope::forbidden : scope;
}

}  // namespace

std::optional<ip_address> ip_address::parse(std::string_view text) {
  if (text.contains('\0')) return std::nullopt;
  ip_address address = k_mapped;
  if (::inet_pton(AF_INET, std::string(text).c_str(), &address.bytes[k_v4_at]) == 1) return address;
  if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
  if (::inet_pton(AF_INET6, std::string(text).c_str(), address.bytes.data()) == 1) return address;
  return std::nullopt;
}

bool ip_address::is_v4() const {
  return std::equal(bytes.begin(), bytes.begin() + k_v4_at, k_mapped.bytes.begin());
}

std::optional<ip_network> ip_network::parse(std::string_view text) {
  const std::size_t slash = text.find('/');
  const auto first = ip_address::parse(text.substr(0, slash));
  if (!first) return std::nullopt;
  if (slash == std::string_view::npos) return ip_network{*first};
  const unsigned implied = text.contains(':') ? 0 : 8 * k_v4_at;
  const auto bits = parse_exact_u64(text.substr(slash + 1));
  if (!bits || *bits > 128 - implied) return std::nullopt;
  return ip_network{*first, implied + static_cast<unsigned>(*bits)};
}

bool ip_network::contains(const ip_address& address) const {
  if (first.is_v4() != address.is_v4()) return false;
  for (unsigned bit = 0; bit < bits; bit += 8) {
    const auto differing =
        static_cast<unsigned>(first.bytes.at(bit / 8) ^ address.bytes.at(bit / 8));
    if (differing >> (8 - std::min(bits - bit, 8U)) != 0) return false;
  }
  return true;
}

address_scope scope_of(const ip_address& address) {
  if (address.is_v4()) return scope_of_v4(address);
  if (is_in(address, {"::1"})) return address_scope::loopback;
  if (is_in(address, {"64:ff9b::/96"})) return scope_behind(embedded_v4(address, k_v4_at));
  if (is_in(address, {"2002::/16"})) return scope_behind(embedded_v4(address, 2));
  if (is_in(address, {"64:ff9b:1::/48"}))  // a site's own NAT64
    return std::max(address_scope::internal, scope_behind(embedded_v4(address, k_v4_at)));
  // Teredo, and the metadata services of AWS and Google Cloud.
  if (is_in(address, {"2001::/32", "fd00:ec2::/32", "fd20:ce::254"}))
    return address_scope::forbidden;
  if (is_in(address, {"fc00::/7", "fec0::/10", "2001::/23", "2001:db8::/32", "3fff::/20"}))
    return address_scope::internal;
  return is_in(address, {"2000::/3"}) ? address_scope::global : address_scope::forbidden;
}

}  // namespace cairn::net::webhook
