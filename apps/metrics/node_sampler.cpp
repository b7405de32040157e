#include "apps/metrics/node_sampler.hpp"

#include "actors/streams/applied_streams.hpp"
#include "apps/metrics/process_facts.hpp"

#include <cmath>

namespace cairn::apps {

namespace {

/// Interpolates within a bucket, as Prometheus does.
std::uint64_t quantile_us(const actors::time_totals& times, double share) {
  double rank = share * static_cast<double>(times.count());
  double low_ns = 0;
  for (std::size_t i = 0; i < actors::k_time_bounds_ns.size(); ++i) {
    const auto count = static_cast<double>(times.counts[i]);
    const auto high_ns = static_cast<double>(actors::k_time_bounds_ns[i]);
    if (rank <= count)
      return static_cast<std::uint64_t>(std::lerp(low_ns, high_ns, rank / count) / 1e3);
    rank -= count;
    low_ns = high_ns;
  }
  return actors::k_time_bounds_ns.back() / 1'000;
}

void sample_lags(const actors::raft_report& report, const log_jumps& jumps, v1::Sample& out) {
  if (!report.shown) return;
  for (const auto& peer : report.shown->peers()) {
    if (peer.match_index() == 0) continue;
    auto& lag = *out.add_lags();
    lag.set_node(peer.node());
    lag.set_records(jumps.distance(record_offset(peer.match_offset()), report.next_offset));
  }
}

}  // namespace

void node_sampler::describe_memory(v1::NodeFacts& to) const {
  const auto from = sources.get();
  if (from->streams == nullptr) return;
  to.set_memory_bytes_max(from->streams->memory.process_bytes_max());
  to.set_state_bytes(from->streams->memory_used().lasting());
  const actors::memory_guard& guard = from->streams->memory;
  const bool leads = from->raft->get()->leader == from->node_id;
  to.set_state_bytes_max(leads ? guard.budget_bytes() : guard.shared_budget_bytes());
}

void node_sampler::take(v1::Sample& out) {
  out.set_resident_bytes(process_resident_bytes());
  const auto from = sources.get();
  if (from->env == nullptr) return;
  const auto facts = from->raft->get();
  out.set_leader(facts->leader);
  out.set_term(facts->lead.term.value());
  const log_jumps jumps = from->streams->jumps();
  sample_lags(*from->raft->report.get(), jumps, out);
  if (const auto free = from->env->free_bytes(from->data_dir)) out.set_disk_free_bytes(*free);

  const auto now_ns = from->env->monotonic_ns();
  const auto position = from->reader->end_offset();
  out.set_next_position(position.value());
  if (taken_ns_ != 0 && now_ns > taken_ns_ && position > position_) {
    out.set_records_per_second(static_cast<std::uint64_t>(
        std::round(static_cast<double>(jumps.distance(position_, position)) * 1e9 /
                   static_cast<double>(now_ns - taken_ns_))));
  }
  taken_ns_ = now_ns;
  position_ = position;

  auto stages = from->times->stages();
  stages[static_cast<std::size_t>(actors::append_stage::sync)] = syncs->totals();
  for (std::size_t i = 0; i < stages.size(); ++i) {
    actors::time_totals added;
    std::ranges::transform(stages[i].counts, stages_[i].counts, added.counts.begin(), std::minus{});
    if (added.count() == 0) continue;
    auto& latency = *out.add_latencies();
    latency.set_stage(std::string(to_string(static_cast<actors::append_stage>(i))));
    latency.set_p50_us(quantile_us(added, 0.5));
    latency.set_p99_us(quantile_us(added, 0.99));
  }
  stages_ = stages;
}

}  // namespace cairn::apps
