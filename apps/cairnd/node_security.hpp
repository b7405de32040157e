#pragma once
// A node's certificates, keys and policy, and the thread that reloads them.

#include "actors/events/node_events.hpp"
#include "apps/config/node_config.hpp"
#include "apps/metrics/metric_families.hpp"
#include "net/auth/gatekeeper.hpp"
#include "net/tls/credentials.hpp"
#include "net/webhook/rules.hpp"

#include <memory>
#include <thread>

namespace cairn::apps {

/// Every port of the node gets these pointers.
struct node_security {
  std::shared_ptr<net::tls_credentials> tls;      ///< null: plain text
  std::shared_ptr<net::gatekeeper> keeper;        ///< null: no authentication
  std::shared_ptr<net::webhook::rules> webhooks;  ///< null: they are off
  std::jthread reloader;
};

/// Reads the files and adds their metrics. invalid_argument names the file that is wrong.
[[nodiscard]] result<node_security> start_security(const node_config& config,
                                                   node_registry& registry,
                                                   actors::node_events_ptr events);

}  // namespace cairn::apps
