#pragma once
// Parsers for single settings: sizes, durations, addresses, names.

#include "apps/config/node_config.hpp"
#include "storage/base/cluster_settings.hpp"

#include <algorithm>
#include <string_view>

namespace cairn::apps {

// All fail with invalid_argument; the detail says what was expected.

/// A whole number, `[least, most]`.
[[nodiscard]] result<std::uint64_t> parse_number(std::string_view text, std::uint64_t least,
                                                 std::uint64_t most);
/// Bytes with an optional unit, `[least, most]`.
[[nodiscard]] result<std::uint64_t> parse_bytes(std::string_view text, std::uint64_t least,
                                                std::uint64_t most);
/// Milliseconds with an optional unit.
[[nodiscard]] result<std::uint64_t> parse_milliseconds(std::string_view text);
/// A duration, size or number that check_setting() accepts.
[[nodiscard]] result<std::uint64_t> parse_cluster_flag(const cluster_setting& setting,
                                                       std::string_view text);
/// `127.0.0.1:80`, `[::1]:80`. The host is an IP address, not a name.
[[nodiscard]] result<listen_address> parse_address(std::string_view text);
/// The same, but the host may be a name, and the port is not 0. The name is not looked up.
[[nodiscard]] result<listen_address> parse_peer_address(std::string_view text);
/// True for 0.0.0.0 and [::]: a node can listen there, but others cannot connect to it.
[[nodiscard]] bool is_wildcard(const listen_address& address);
/// True if only this machine can connect to it.
[[nodiscard]] bool is_loopback(const listen_address& address);
/// 1-64 of A-Z a-z 0-9 . _ -, starting with a letter or digit.
[[nodiscard]] result<std::string> parse_node_id(std::string_view text);
/// `log.example`: a host name without a port.
[[nodiscard]] result<std::string> parse_host_name(std::string_view text);
/// A host name, or an IP address that is no wildcard; in lower case. Names are not looked up.
[[nodiscard]] result<std::string> parse_reachable_host(std::string_view text);
/// `https://app.example:8443`, normalised as browsers do: lower case, no default port. Or `*`.
[[nodiscard]] result<std::string> parse_web_origin(std::string_view text);
/// A number from 0 to 1.
[[nodiscard]] result<double> parse_share(const std::string& text);
/// true or false.
[[nodiscard]] result<bool> parse_bool(std::string_view text);

/// Parses values separated by commas.
template <class Parse, class Value>
status parse_list(const std::string& text, Parse parse, std::vector<Value>& out) {
  out.clear();
  for (std::size_t begin = 0; begin <= text.size();) {
    const auto end = std::min(text.find(',', begin), text.size());
    auto value = parse(text.substr(begin, end - begin));
    if (!value) return value.error();
    out.push_back(*std::move(value));
    begin = end + 1;
  }
  return {};
}

}  // namespace cairn::apps
