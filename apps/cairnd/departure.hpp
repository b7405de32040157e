#pragma once
// What a node tells its cluster when it stops.

#include "apps/config/node_config.hpp"
#include "apps/node/node_actors.hpp"

#include <chrono>

namespace cairn::apps {

inline constexpr std::chrono::milliseconds k_transfer_ms{2'000};

/// Before shutdown: announces the stop, and transfers leadership, or leaves the cluster with
/// --leave. Bounded by k_transfer_ms; if it fails, the other nodes elect a leader.
void depart_from_cluster(const node_config& config, node_actors& actors);

}  // namespace cairn::apps
