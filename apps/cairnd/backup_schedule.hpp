// Takes backups on a schedule. The newest backup in the target determines when the next is due, so
// nodes that share a target need no other coordination.
#pragma once

#include "apps/config/node_config.hpp"
#include "apps/metrics/metric_families.hpp"
#include "net/backend.hpp"

#include <thread>

namespace cairn::apps {

/// Starts the thread, and adds the metrics. Failures are logged and tried again. `node` must
/// outlive the thread, which ends soon after a stop request unless the target's disk hangs.
[[nodiscard]] std::jthread start_backup_schedule(const node_config& config,
                                                 const std::string& cluster_id, net::backend& node,
                                                 node_registry& registry);

}  // namespace cairn::apps
