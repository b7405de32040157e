// Webhooks and dead letters go on without a request, so no check stops them when the subject that
// created their subscription loses its permissions. This finds them for operators.
#pragma once

#include "apps/metrics/node_metrics.hpp"
#include "net/auth/gatekeeper.hpp"

namespace cairn::apps {

/// By this node's policy. Leaves out subscriptions without a creator. Thread-safe; needs no disk.
[[nodiscard]] v1::SubscriptionHealth::Cases find_unpermitted(const node_metric_sources& from,
                                                             const net::gatekeeper& keeper);

}  // namespace cairn::apps
