#include "apps/metrics/first_release_metrics.hpp"

#include "actors/streams/read/stream_reader.hpp"

namespace cairn::apps {

void collect_first_release(const node_metric_sources& from, metric_families& to) {
  const auto gauge = [&](const char* name, const char* help, std::uint64_t value) {
    add_sample(add_family(to, name, help, prometheus::MetricType::Gauge), {{"log", from.log}},
               static_cast<double>(value));
  };
  const actors::streams_summary now = from.streams->summary();
  gauge("cairn_log_session_keys", "Old name of cairn_log_idempotency_keys", now.keys);
  gauge("cairn_log_session_producers", "Old name of cairn_log_producers", now.producers);
  if (const auto next = from.streams->next_offset(k_default_stream))
    gauge("cairn_log_next_offset", "Next offset of the stream 'default'", next->value());
  const auto described =
      actors::stream_reader(from.streams, from.reader)
          .read({stream_query{.stream = std::string(k_default_stream), .estimate = true}}, true);
  if (described.code != errc::none) return;
  gauge("cairn_log_lowest_offset", "Lowest offset of the stream 'default'",
        described.as<stream_reply>().info.bounds.lowest.value());
}

}  // namespace cairn::apps
