// A node's settings for webhooks. See docs/webhooks.md.
#pragma once

#include "net/webhook/allow_list.hpp"

namespace cairn::net::webhook {

struct config {
  allow_list allow;      ///< empty: webhooks are off
  std::string key_file;  ///< empty: the node makes its own key
  std::string ca_file;   ///< empty: the system's CAs
  /// Of all subscriptions. Half of it is enough for the first connection of each.
  std::uint64_t connections_max = 2048;
};

}  // namespace cairn::net::webhook
