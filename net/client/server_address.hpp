#pragma once
// Addresses of nodes, and URL paths.

#include "storage/base/result.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

/// The HTTP address of a node.
struct server_address {
  std::string host;  ///< name or IP address, IPv6 without brackets
  std::uint16_t port = 8080;
  bool tls = false;

  /// host:port, for the Host header and messages.
  [[nodiscard]] std::string authority() const;
  bool operator==(const server_address&) const = default;
};

/// Parses "http://host:port,https://other:port". The port (8080) is optional, and so is the scheme,
/// which `tls` then chooses. invalid_argument names the invalid part.
[[nodiscard]] result<std::vector<server_address>> parse_servers(std::string_view list,
                                                                bool tls = false);

/// Percent-encodes `text` for a path segment or a query value.
[[nodiscard]] std::string url_escaped(std::string_view text);

/// "/v1/streams/a%2Fb" for the stream "a/b".
[[nodiscard]] std::string stream_path(std::string_view stream);

}  // namespace cairn::net
