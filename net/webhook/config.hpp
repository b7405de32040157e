// A node's settings for webhooks. See docs/reference/webhooks.md.
#pragma once

#include "net/webhook/allow_list.hpp"
#include "storage/base/units.hpp"

namespace cairn::net::webhook {

struct config {
  allow_list allow;      ///< empty: webhooks are off
  std::string key_file;  ///< empty: the node makes its own key
  std::string ca_file;   ///< empty: the system's CAs
  /// Of all subscriptions. Half of it is enough for the first connection of each.
  std::uint64_t connections_max = 2048;
  /// For the bodies of large records. It is lower on a node with little memory.
  std::uint64_t body_bytes_max = 256 * k_mib_bytes;
};

}  // namespace cairn::net::webhook
