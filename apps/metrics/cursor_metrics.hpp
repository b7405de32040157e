// The metric of the cursors' lag. Finding a lag may need the disk or the bucket, so a thread
// searches, and scrapes show its latest result.
#pragma once

#include "apps/metrics/node_metrics.hpp"
#include "net/backend.hpp"

#include <thread>

namespace cairn::apps {

/// Registers the metric, and starts the thread. It must end before the actors of `node` do. A stop
/// request ends it without waiting for the bucket.
[[nodiscard]] std::jthread watch_cursors(node_registry& registry, node_metric_sources from,
                                         net::backend& node);

}  // namespace cairn::apps
