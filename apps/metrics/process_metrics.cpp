// Metrics of the process, its events, and CAF's own metrics.

#include "apps/config/version.hpp"
#include "apps/metrics/node_metrics.hpp"
#include "apps/metrics/process_facts.hpp"

#include <caf/actor_system.hpp>
#include <caf/telemetry/metric_registry.hpp>
#include <limits>
#include <prometheus/metric_type.h>

namespace cairn::apps {

namespace {

using prometheus::MetricType;

/// Converts CAF's metrics. Joins prefix, name and unit with underscores, as CAF's exporter does.
class caf_collector {
public:
  explicit caf_collector(metric_families& to) : to_(to) {}

  template <class Value>
  void operator()(const caf::telemetry::metric_family* family,
                  const caf::telemetry::metric* instance,
                  const caf::telemetry::counter<Value>* counter) {
    add_sample(family_of(family, MetricType::Counter), labels_of(instance), counter->value());
  }

  void operator()(const caf::telemetry::metric_family* family,
                  const caf::telemetry::metric* instance, const caf::telemetry::int_gauge* gauge) {
    add_sample(family_of(family, MetricType::Gauge), labels_of(instance), gauge->value());
  }
  void operator()(const caf::telemetry::metric_family* family,
                  const caf::telemetry::metric* instance, const caf::telemetry::dbl_gauge* gauge) {
    add_sample(family_of(family, MetricType::Gauge), labels_of(instance), gauge->value());
  }

  template <class Value>
  void operator()(const caf::telemetry::metric_family* family,
                  const caf::telemetry::metric* instance,
                  const caf::telemetry::histogram<Value>* histogram) {
    auto& to = family_of(family, MetricType::Histogram);
    auto& made = to.metric.emplace_back();
    for (const auto& [name, value] : labels_of(instance))
      made.label.push_back({name, value});
    std::uint64_t count = 0;
    for (const auto& bucket : histogram->buckets()) {
      count += static_cast<std::uint64_t>(bucket.count.value());
      const bool last =
          bucket.upper_bound == std::numeric_limits<Value>::max() ||
          static_cast<double>(bucket.upper_bound) == std::numeric_limits<double>::infinity();
      made.histogram.bucket.push_back({count, last ? std::numeric_limits<double>::infinity()
                                                   : static_cast<double>(bucket.upper_bound)});
    }
    made.histogram.sample_count = count;
    made.histogram.sample_sum = static_cast<double>(histogram->sum());
  }

private:
  static std::string plain(std::string text) {
    for (char& c : text) {
      if (c == '-' || c == '.') c = '_';
    }
    return text;
  }

  prometheus::MetricFamily& family_of(const caf::telemetry::metric_family* from, MetricType type) {
    if (from == last_) return to_[at_];
    last_ = from;
    at_ = to_.size();
    std::string name = plain(from->prefix()) + "_" + plain(from->name());
    if (from->unit() != "1") name += "_" + plain(from->unit());
    if (type == MetricType::Counter) name += "_total";
    return add_family(to_, std::move(name), from->helptext(), type);
  }

  static metric_labels labels_of(const caf::telemetry::metric* instance) {
    metric_labels out;
    for (const auto& label : instance->labels()) {
      out.emplace(plain(std::string(label.name().begin(), label.name().end())),
                  std::string(label.value().begin(), label.value().end()));
    }
    return out;
  }

  metric_families& to_;
  const caf::telemetry::metric_family* last_ = nullptr;
  std::size_t at_ = 0;
};

}  // namespace

void collect_process(const node_metric_sources& from, metric_families& to) {
  singles process{to, {}};
  process.counter("process_cpu_seconds_total", "CPU time used, user and system",
                  process_cpu_seconds());
  process.gauge("process_resident_memory_bytes", "Resident memory", process_resident_bytes());
  process.gauge("process_virtual_memory_bytes", "Address space used", process_virtual_bytes());
  process.gauge("process_open_fds", "Open file descriptors", process_open_files());
  process.gauge("process_max_fds", "Maximum number of open file descriptors",
                process_open_files_max());
  process.gauge("process_threads", "Threads", process_threads());
  process.gauge("process_start_time_seconds", "Start time of the process, Unix time",
                static_cast<double>(from.started_ms) / 1e3);
  add_sample(add_family(to, "cairn_build_info", "Always 1; the labels are version and node",
                        MetricType::Gauge),
             {{"version", std::string(k_version)}, {"node", from.node_id}}, 1);
}

void collect_events(const node_metric_sources& from, metric_families& to) {
  auto& all = add_family(to, "cairn_events_total",
                         "Events of this node (see GET /v1/events), by kind and severity",
                         MetricType::Counter);
  using actors::event_kind;
  for (auto kind = event_kind::node; kind <= event_kind::subscription;
       kind = static_cast<event_kind>(static_cast<int>(kind) + 1)) {
    for (const auto severity : {actors::event_severity::info, actors::event_severity::warning,
                                actors::event_severity::error}) {
      add_sample(
          all,
          {{"kind", std::string(to_string(kind))}, {"severity", std::string(to_string(severity))}},
          from.events->count(kind, severity));
    }
  }
}

void collect_caf(const caf::actor_system& system, metric_families& to) {
  caf_collector collector(to);
  system.metrics().collect(collector);
}

}  // namespace cairn::apps
