#pragma once
// A node's certificates, token keys and policy, and the thread that reloads them.

#include "actors/events/node_events.hpp"
#include "apps/config/node_config.hpp"
#include "apps/metrics/metric_families.hpp"
#include "net/auth/gatekeeper.hpp"
#include "net/tls/credentials.hpp"

#include <memory>
#include <thread>

namespace cairn::apps {

/// Every port of the node gets these two pointers.
struct node_security {
  std::shared_ptr<net::tls_credentials> tls;  ///< null: plain text
  std::shared_ptr<net::gatekeeper> keeper;    ///< null: no authentication
  std::jthread reloader;
};

/// Reads the files and adds their metrics. invalid_argument names the file that is wrong.
[[nodiscard]] result<node_security> start_security(const node_config& config,
                                                   node_registry& registry,
                                                   actors::node_events_ptr events);

}  // namespace cairn::apps
