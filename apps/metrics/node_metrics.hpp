#pragma once
// The node's metrics, except those of the gateway (docs/reference/metrics.md).

#include "actors/cluster/cluster_view.hpp"
#include "actors/events/node_events.hpp"
#include "actors/inspect/inspect_actor.hpp"
#include "actors/log/raft_view.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_observer.hpp"
#include "apps/metrics/metric_families.hpp"
#include "storage/files/env.hpp"
#include "storage/log/log_reader.hpp"

#include <caf/fwd.hpp>
#include <memory>
#include <string>

namespace cairn::apps {

/// Counts appends, syncs and reads of the log's actors. Syncs also go to `syncs`.
[[nodiscard]] std::shared_ptr<actors::log_observer> make_log_metrics(
    prometheus::Registry& registry, const std::string& log,
    std::shared_ptr<actors::time_counts> syncs);

/// What a scrape reads.
struct node_metric_sources {
  storage::env* env = nullptr;  ///< outlives the registry
  unix_ms started_ms = 0;
  std::string data_dir;
  std::string log;
  std::string node_id;
  std::shared_ptr<actors::admission_control> admission;
  std::shared_ptr<storage::log_reader> reader;
  std::shared_ptr<const actors::applied_streams> streams;
  std::shared_ptr<actors::raft_view> raft;
  std::shared_ptr<actors::cluster_view> cluster;
  std::shared_ptr<actors::append_times> times;
  actors::node_events_ptr events;                          ///< may be null
  const caf::actor_system* system = nullptr;               ///< may be null; outlives the registry
  std::shared_ptr<const storage::object_target> bucket{};  ///< may be null
};

/// The InspectActor's hook: answers v1::AskMetrics like a scrape.
[[nodiscard]] actors::inspect_handler metrics_hook(std::shared_ptr<const node_registry> registry);

/// Registers all metrics that are collected at each scrape: log, group, stages, process, CAF.
void add_node_metrics(node_registry& registry, const node_metric_sources& from);

// The sources that add_node_metrics() registers.
void collect_log(const node_metric_sources& from, metric_families& to);
void collect_group(const node_metric_sources& from, metric_families& to);
void collect_stages(const node_metric_sources& from, metric_families& to);
void collect_process(const node_metric_sources& from, metric_families& to);
/// cairn_events_total: by kind and severity.
void collect_events(const node_metric_sources& from, metric_families& to);
/// caf_*: CAF's own metrics of `system`.
void collect_caf(const caf::actor_system& system, metric_families& to);

}  // namespace cairn::apps
