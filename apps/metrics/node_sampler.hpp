#pragma once
// Computes the samples of GET /v1/samples from the counters behind the metrics.

#include "apps/metrics/node_metrics.hpp"
#include "storage/base/latest.hpp"

namespace cairn::apps {

class node_sampler {
public:
  /// Thread-safe. Until it is set, samples describe only the process.
  latest<node_metric_sources> sources;
  /// For make_log_metrics(): unlike the other stages, syncs are timed on followers too.
  const std::shared_ptr<actors::time_counts> syncs = std::make_shared<actors::time_counts>();

  /// Rates and latencies cover the time since the previous call. One thread at a time.
  void take(v1::Sample& out);
  /// Thread-safe.
  void describe_memory(v1::NodeFacts& to) const;

private:
  std::uint64_t taken_ns_ = 0;
  record_offset position_;
  std::array<actors::time_totals, actors::k_append_stage_count> stages_{};
};

}  // namespace cairn::apps
