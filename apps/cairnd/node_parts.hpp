#pragma once
// Translates a node's configuration for its parts. Pure.

#include "apps/config/node_config.hpp"
#include "apps/node/data_directory.hpp"
#include "apps/peer/peer_hub.hpp"
#include "net/backend.hpp"
#include "net/loop/gateway.hpp"
#include "net/webhook/rules.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "proto/cluster_context.hpp"

#include <memory>
#include <prometheus/registry.h>

namespace cairn::apps {

/// This node as announced to its cluster. `http` has port 0 if it does not listen yet.
[[nodiscard]] proto::cluster_member member_of(const node_config& config, const data_directory& data,
                                              const node_peer_hub& hub, const listen_address& http);
/// The same member, as shown to operators.
[[nodiscard]] v1::MemberState member_state_of(const proto::cluster_member& self);

[[nodiscard]] net::gateway_config gateway_of(const node_config& config,
                                             std::shared_ptr<prometheus::Registry> registry);

/// The log's settings for HTTP clients and for the console.
[[nodiscard]] v1::LogState log_limits_of(const node_config& config);

/// The flags that `cairn doctor` compares between nodes. Every observer sees them, so they have no
/// secrets. `webhooks` and `keeper` may be null.
[[nodiscard]] std::map<std::string, std::string> flags_to_compare(
    const node_config& config, const net::webhook::rules* webhooks, const net::gatekeeper* keeper);

}  // namespace cairn::apps
