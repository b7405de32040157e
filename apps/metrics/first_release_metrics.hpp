#pragma once
// The names that metrics had in the first release (UPGRADING.md).

#include "apps/metrics/node_metrics.hpp"

namespace cairn::apps {

/// Does not wait for the disk: it leaves out the lowest offset if that would be necessary.
void collect_first_release(const node_metric_sources& from, metric_families& to);

}  // namespace cairn::apps
