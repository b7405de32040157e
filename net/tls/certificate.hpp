#pragma once
// Reads certificates, and issues them with a cluster's own CA. Thread-safe.
//
// A node's certificate has the alternative name URI:cairn://CLUSTER/node/NODE_ID. It may have
// several, if nodes share it. Any other certificate belongs to a client.

#include "storage/base/result.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {

struct certificate_facts {
  /// The first alternative name (URI, DNS or e-mail), else the common name.
  std::string subject;
  std::string cluster;  ///< empty for clients
  std::vector<std::string> nodes;
  std::int64_t expires_s = 0;  ///< Unix time

  [[nodiscard]] bool names_node(std::string_view node_id) const;
};

/// The host names and IP addresses of the first certificate in `pem`; none if it is invalid.
[[nodiscard]] std::vector<std::string> hosts_of(std::string_view pem);

/// Both as PEM.
struct certificate_and_key {
  std::string certificate;
  std::string key;
};

/// Creates a CA. invalid_argument: `cluster` is not a name.
[[nodiscard]] result<certificate_and_key> create_authority(const std::string& cluster,
                                                           std::chrono::seconds lifetime);

/// Issues a certificate for a node that clients reach at `hosts`, or without hosts for a client.
/// invalid_argument: a bad name or host, or `authority` is not from create_authority().
[[nodiscard]] result<certificate_and_key> issue_certificate(const certificate_and_key& authority,
                                                            const std::string& name,
                                                            const std::vector<std::string>& hosts,
                                                            std::chrono::seconds lifetime);

}  // namespace cairn::net
