// IP addresses, and how far they may be trusted as the target of a webhook. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace cairn::net::webhook {

/// An IPv4 address is stored in its mapped form, so 10.0.0.1 equals ::ffff:10.0.0.1.
struct ip_address {
  std::array<std::uint8_t, 16> bytes{};

  /// Dotted decimal, or IPv6 with or without brackets. Nothing for all other text.
  [[nodiscard]] static std::optional<ip_address> parse(std::string_view text);
  [[nodiscard]] bool is_v4() const;
  bool operator==(const ip_address&) const = default;
};

struct ip_network {
  ip_address first{};
  unsigned bits = 128;  ///< of the 128, also for IPv4

  /// ADDRESS or ADDRESS/BITS.
  [[nodiscard]] static std::optional<ip_network> parse(std::string_view text);
  /// No IPv6 network contains an IPv4 address.
  [[nodiscard]] bool contains(const ip_address& address) const;
};

enum class address_scope : std::uint8_t {
  global,
  internal,  ///< private, or reserved for a use that is not on the internet
  loopback,
  forbidden,  ///< link-local, a cloud's metadata service, multicast, or no host's address
};

/// An IPv6 address that leads to an IPv4 address (NAT64, 6to4) is trusted no more than that one.
[[nodiscard]] address_scope scope_of(const ip_address& address);

}  // namespace cairn::net::webhook
