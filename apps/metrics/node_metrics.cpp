#include "apps/metrics/node_metrics.hpp"

#include "apps/metrics/first_release_metrics.hpp"
#include "net/metric_family.hpp"

#include <array>
#include <map>

namespace cairn::apps {

namespace {

using prometheus::Counter;
using prometheus::Histogram;

const Histogram::BucketBoundaries k_seconds{50e-6,  100e-6, 150e-6, 200e-6, 300e-6, 500e-6,
                                            1e-3,   2e-3,   5e-3,   10e-3,  25e-3,  50e-3,
                                            100e-3, 250e-3, 1.0,    5.0};
const Histogram::BucketBoundaries k_counts{1,   2,   4,   8,    16,   32,   64,
                                           128, 256, 512, 1024, 4096, 16384};
const Histogram::BucketBoundaries k_bytes{256,    1024,    4096,    16384,   65536,
                                          262144, 1048576, 4194304, 16777216};

/// Codes that an append can fail with.
constexpr std::array k_append_failures{errc::expected_offset_missed,
                                       errc::overloaded,
                                       errc::unavailable,
                                       errc::disk_full,
                                       errc::too_large,
                                       errc::invalid_argument,
                                       errc::not_found,
                                       errc::already_exists,
                                       errc::too_many_streams,
                                       errc::limit_reached,
                                       errc::quota_exceeded,
                                       errc::key_reused,
                                       errc::sequence_gap,
                                       errc::producer_fenced,
                                       errc::sequence_too_old,
                                       errc::transaction_not_open,
                                       errc::transaction_unknown,
                                       errc::lease_lost,
                                       errc::subscription_not_found,
                                       errc::subscription_pushes,
                                       errc::stream_closed,
                                       errc::stream_deleted,
                                       errc::rolled_back,
                                       errc::content_type_mismatch,
                                       errc::stream_seq_conflict,
                                       errc::outcome_unknown,
                                       errc::io_error,
                                       errc::internal};

class log_metrics : public actors::log_observer {
public:
  log_metrics(prometheus::Registry& registry, const std::string& log,
              std::shared_ptr<actors::time_counts> syncs)
      : registry_(registry), labels_{{"log", log}}, syncs_(std::move(syncs)) {
    auto& failures = prometheus::BuildCounter()
                         .Name("cairn_log_append_failures_total")
                         .Help("Refused and failed appends, by error code")
                         .Labels(labels_)
                         .Register(registry);
    for (const auto code : k_append_failures) {
      failures_.emplace(code, &failures.Add({{"code", std::string(to_string(code))}}));
    }
  }

  void committed(const actors::commit_facts& facts) override {
    syncs_->add(facts.sync_ns);
    sync_->Observe(static_cast<double>(facts.sync_ns) / k_ns_per_second);
    write_->Observe(static_cast<double>(facts.write_ns) / k_ns_per_second);
    if (facts.appends > 0) proposed(facts.appends);
    group_records_->Observe(static_cast<double>(facts.records));
    group_bytes_->Observe(static_cast<double>(facts.payload_bytes));
    appended_records_->Increment(static_cast<double>(facts.records));
    appended_bytes_->Increment(static_cast<double>(facts.payload_bytes));
    frames_->Increment(static_cast<double>(facts.frames));
  }

  void proposed(std::uint64_t appends) override {
    group_appends_->Observe(static_cast<double>(appends));
  }

  void append_failed(errc code, std::uint64_t count) override {
    const auto known = failures_.find(code);
    const auto& counter = known == failures_.end() ? failures_.at(errc::internal) : known->second;
    counter->Increment(static_cast<double>(count));
  }

  void cached_read(std::uint64_t bytes) override {
    cached_bytes_->Increment(static_cast<double>(bytes));
  }

  void cold_read(errc code, std::uint64_t bytes) override {
    cold_bytes_->Increment(static_cast<double>(bytes));
    if (code != errc::none) cold_failures_->Increment();
  }

private:
  Histogram* histogram(const char* name, const char* help,
                       const Histogram::BucketBoundaries& buckets) {
    return &net::family<Histogram>(registry_, name, help).Add(labels_, buckets);
  }
  Counter* counter(const char* name, const char* help) {
    return &net::family<Counter>(registry_, name, help).Add(labels_);
  }

  prometheus::Registry& registry_;
  metric_labels labels_;
  std::shared_ptr<actors::time_counts> syncs_;
  Histogram* sync_ =
      histogram("cairn_log_sync_seconds", "Duration of an fdatasync of the log", k_seconds);
  Histogram* write_ = histogram("cairn_log_write_seconds",
                                "Duration of a write to the log, without the sync", k_seconds);
  Histogram* group_appends_ =
      histogram("cairn_log_group_appends", "Appends that shared one write and one sync", k_counts);
  Histogram* group_records_ =
      histogram("cairn_log_group_records", "Records that shared one write and one sync", k_counts);
  Histogram* group_bytes_ = histogram("cairn_log_group_bytes",
                                      "Payload bytes that shared one write and one sync", k_bytes);
  Counter* appended_records_ =
      counter("cairn_log_appended_records_total", "Records written and synced since the start");
  Counter* appended_bytes_ =
      counter("cairn_log_appended_bytes_total", "Payload bytes written and synced since the start");
  Counter* frames_ = counter("cairn_log_frames_total", "Frames written since the start");
  Counter* cached_bytes_ =
      counter("cairn_log_read_cached_bytes_total", "Payload bytes read from the page cache");
  Counter* cold_bytes_ = counter("cairn_log_read_disk_bytes_total", "Payload bytes read from disk");
  Counter* cold_failures_ = counter("cairn_log_read_faults_total", "Failed reads from disk");
  std::map<errc, Counter*> failures_;
};

}  // namespace

std::shared_ptr<actors::log_observer> make_log_metrics(prometheus::Registry& registry,
                                                       const std::string& log,
                                                       std::shared_ptr<actors::time_counts> syncs) {
  return std::make_shared<log_metrics>(registry, log, std::move(syncs));
}

actors::inspect_handler metrics_hook(std::shared_ptr<const node_registry> registry) {
  return [registry = std::move(registry)](const v1::InspectRequest& question,
                                          const actors::inspect_done_fn& done) {
    v1::InspectAnswer answer;
    *answer.mutable_metrics() = to_metric_list(registry->Collect(), question.metrics().pattern());
    done(std::move(answer), {});
  };
}

void add_node_metrics(node_registry& registry, const node_metric_sources& from) {
  const auto add = [&](void (*collect)(const node_metric_sources&, metric_families&)) {
    registry.add_source([collect, from](metric_families& to) { collect(from, to); });
  };
  add(collect_log);
  add(collect_group);
  add(collect_stages);
  add(collect_process);
  add(collect_first_release);
  if (from.events) add(collect_events);
  if (from.system != nullptr) {
    registry.add_source([system = from.system](metric_families& to) { collect_caf(*system, to); });
  }
}

}  // namespace cairn::apps
