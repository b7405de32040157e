#include "apps/sim/workloads/streams/retention.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/streams/live/live_scan.hpp"
#include "apps/sim/faults/clock_faults.hpp"
#include "apps/sim/faults/small_disks.hpp"

namespace cairn::sim {

void retention::draw(swarm& s, dice& d) {
  s.set(opt::trim_ms, s[opt::retention_ms] + s[opt::cap_segments] != 0 ? d.between(500, 4000) : 0);
}

// Every node checks its own segments, but only the leader decides.
void retention::trim() {
  for (node& n : cluster_.nodes) {
    if (!n.up()) continue;
    n.disk_job([this, &n] {
      n.driver->trim({});
      if (!n.up()) return;
      active_at_look_[n.index] = n.store->log().active_base_index();
      const std::uint64_t seen = n.store->streams()->settings_changes();
      const auto begin = n.store->find_expired(
          {.log_ms = n.replica->log_time(), .settled_ms = n.replica->settled_time()});
      if (n.store->fenced()) return n.crash();
      if (begin && !has(opt::retention_ms)) check_cap(n, *begin);
      if (begin) n.replica->want_trim(*begin, seen);
      n.driver->drive_soon();
    });
  }
}

void retention::before_commit(const raft::entry& e) {
  if (e.kind != raft::entry_kind::control) return;
  const actors::log_control control = actors::decode_control(e).value();
  const std::uint64_t begin = control.begin.value();
  const cluster_settings keep = cluster_.flags.in_effect();
  const bool is_judged = begin > model_.first_position() && !cluster_.flags.has_sole_member();
  if (is_judged && keep.retention_ms == 0 && keep.retention_bytes == 0)
    return cluster_.fail("expired early: the cluster has no retention");
  if (!has_true_time(options_)) return;
  if (control.settled_ms > cluster_.true_ms() + k_ahead_max_ms)
    return cluster_.fail("expires records based on a time in the future");
  if (!is_judged || keep.retention_ms == 0) return;
  const auto live = model_.live_records();
  const auto kept = std::ranges::lower_bound(live, begin, {}, &model_record::position);
  if (kept == live.begin() || std::prev(kept)->position < model_.first_position()) return;
  const unix_ms age_ms = cluster_.true_ms() - std::prev(kept)->time_ms;
  if (age_ms + k_ahead_max_ms >= static_cast<unix_ms>(keep.retention_ms)) return;
  cluster_.fail(
      fmt::format("expired early: the record before offset {} is {} ms old; the retention is {} ms",
                  begin, age_ms, keep.retention_ms));
}

// Notes from which position on the live records may be larger than the cap.
void retention::before_upkeep(node& n) {
  const actors::applied_streams& streams = *n.store->streams();
  const std::uint64_t cap_bytes = streams.settings().retention_bytes;
  if (cap_bytes == 0) return;
  const std::uint64_t end = streams.summary().applied.next_position.value();
  const auto tables = streams.tables();
  measurement& now = measured_[n.index];
  const measurement last = std::exchange(now, {end, cap_bytes, tables, now.crowded_below});
  if (last.end == end && last.cap_bytes == cap_bytes && last.tables.lock() == tables) return;
  if (now.crowded_below >= end) return;
  std::vector<storage::run> runs;
  actors::live_scan scan(streams, now.crowded_below, end);
  scan.skip_kept();
  while (scan.next())
    runs.insert(runs.end(), scan.runs().begin(), scan.runs().end());
  if (!scan.outcome()) {
    now.crowded_below = end;
    return;
  }
  streams.with_state([&runs](const actors::stream_state& state, const auto&) {
    std::erase_if(runs,
                  [&](const auto& r) { return state.topics().spared_from(r.stream).has_value(); });
  });
  // The node estimates within one table.
  std::uint64_t bytes = std::min(options_[opt::segment_bytes], cap_bytes);
  for (; !runs.empty() && bytes <= cap_bytes; runs.pop_back()) {
    bytes += runs.back().size + k_run_overhead_bytes;
    if (bytes > cap_bytes)
      now.crowded_below = std::max(now.crowded_below, runs.back().position + 1);
  }
}

void retention::check_cap(const node& n, record_offset begin) const {
  for (const segment_info& segment : n.store->streams()->all_segments(n.store->log().segments())) {
    if (segment.next_offset != begin) continue;
    if (segment.base_offset.value() < measured_[n.index].crowded_below) return;
    return n.fail(
        fmt::format("the cap would take the records below position {}, although the live ones fit",
                    begin.value()));
  }
}

void retention::settle() {
  if (!has(opt::retention_ms) || !has_true_time(options_)) return;
  const std::uint64_t end_ns = cluster_.now_ns() + 3 * ns_of(opt::retention_ms) + 10 * k_ns_per_s;
  for (std::uint64_t look_ns = 0; cluster_.ok() && cluster_.time.run_one(end_ns);) {
    if (cluster_.now_ns() < look_ns) continue;
    look_ns = cluster_.now_ns() + 500 * k_ns_per_ms;
    trim();
  }
  // A client may have called meanwhile.
  cluster_.run_until("waits for rest after the trims", [this] { return cluster_.is_at_rest(); });
  if (!cluster_.ok() || cluster_.flags.in_effect().retention_ms == 0) return;
  const node& leader = *cluster_.leader();
  const std::uint64_t lowest = leader.store->range().lowest.value();
  const unix_ms old_ms =
      cluster_.true_ms() - 2 * static_cast<unix_ms>(options_[opt::retention_ms]) - 5'000;
  if (has(opt::segment_ms) &&
      leader.store->streams()->summary().rules >= proto::k_cluster_version_settings) {
    for (const model_record& record : model_.live_records()) {
      if (record.position >= lowest && record.time_ms < old_ms)
        return cluster_.fail(fmt::format("position {} never expires", record.position));
    }
  }
  for (node* const member : cluster_.members_of(leader)) {
    if (!member->ruined && cluster_.ok()) check_expired(*member, leader, old_ms);
  }
}

void retention::check_expired(node& n, const node& leader, unix_ms old_ms) const {
  const record_offset lowest = leader.store->range().lowest;
  n.driver->trim({});  // like the LogActor, if a late call has sealed a segment
  if (!n.up()) return n.fail("trimming failed on a healthy disk");
  if (n.store->range().lowest != lowest) {
    return n.fail(fmt::format("its log begins at offset {}, the leader's at {}",
                              n.store->range().lowest.value(), lowest.value()));
  }
  const auto segments = n.store->log().segments();
  if (segments.size() < 2) return;
  const segment_info& first = segments.front();
  if (first.last_timestamp_ms >= old_ms || first.next_offset == first.base_offset) return;
  if (&n != &leader && first.next_offset > lowest) return;  // its segments end elsewhere
  // A late call has sealed it since the last look for expired segments.
  if (first.next_offset > lowest && first.base_index == active_at_look_[n.index]) return;
  // One that may have a spared topic or kept records is left to the cleaner.
  if (first.next_offset <= lowest &&
      first.next_offset > leader.store->streams()->summary().applied.kept_below)
    return;
  n.fail(fmt::format("the segment at offset {} never expires; the log begins at {}",
                     first.base_offset.value(), lowest.value()));
}

}  // namespace cairn::sim
