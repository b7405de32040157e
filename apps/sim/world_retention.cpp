// Checks retention: wrong clocks on a minority must not cause early expiry or prevent expiry.

#include "apps/sim/world.hpp"

#include <array>
#include <fmt/format.h>

namespace cairn::sim {
namespace {

constexpr unix_ms k_hour_ms = 3'600'000;
constexpr unix_ms k_year_ms = 365 * 24 * k_hour_ms;
/// A leader's clock may be this far ahead without being corrected (log_clock.hpp).
constexpr unix_ms k_ahead_max_ms = 1'000;
/// Allows for slow disks, and for delays of the messages that carry the time.
constexpr unix_ms k_behind_max_ms = 20'000;

}  // namespace

unix_ms world::true_ms() const {
  return k_epoch_ms + static_cast<unix_ms>(time_.now_ns() / k_ns_per_ms);
}

// If a majority of the clocks may be wrong, the only guarantee is that timestamps never decrease.
void world::jump_clock() {
  if (swarm_.wrong_clocks == 0) {
    machines_[any_machine()]->wall_offset_ms =
        static_cast<unix_ms>(random_.below(2 * k_hour_ms)) - k_hour_ms;
    return;
  }
  const std::uint64_t index = random_.below(swarm_.wrong_clocks);
  const auto hour = static_cast<unix_ms>(random_.below(2 * k_hour_ms)) - k_hour_ms;
  machines_[index]->wall_offset_ms =
      std::array<unix_ms, 5>{0, 0, hour, k_year_ms, -k_epoch_ms}[random_.below(5)];
  note(index, "its clock jumps: hours ahead, behind",
       static_cast<std::uint64_t>(std::max<unix_ms>(machines_[index]->wall_offset_ms, 0)) /
           k_hour_ms,
       static_cast<std::uint64_t>(std::max<unix_ms>(-machines_[index]->wall_offset_ms, 0)) /
           k_hour_ms);
}

// Every node checks its own segments, but only the leader decides.
void world::trim() {
  for (std::uint64_t index = 0; index < machines_.size(); ++index) {
    if (!machines_[index]->up()) continue;
    disk_job(index, [this, index](machine& m) {
      trim_to(index, {});
      if (!m.up()) return;
      const std::uint64_t seen = m.store->streams()->settings_changes();
      const auto begin = m.store->find_expired(
          {.log_ms = m.replica->log_time(), .settled_ms = m.replica->settled_time()});
      if (m.store->fenced()) return end(index, testing::crash_keep::all);
      if (begin && swarm_.retention_ms == 0) check_cap(index, *begin);
      if (begin) m.replica->want_trim(*begin, seen);
      drive_soon(index);
    });
  }
}

void world::trim_to(std::uint64_t index, const actors::trim_log& unused) {
  machine& m = *machines_[index];
  const auto trimmed = m.store->trim(unused);
  if (m.store->fenced()) return end(index, testing::crash_keep::all);
  if (!trimmed) return;
  note(index, "trims: up to entry, lowest offset", trimmed->start.index.value(),
       trimmed->lowest.value());
  m.replica->log_trimmed(trimmed->start.index, trimmed->start_offset);
  drive_soon(index);
}

// A leader stamps records with the true time, whatever its own clock says.
void world::check_stamps(std::uint64_t index, const raft::persist_batch& batch) {
  const machine& m = *machines_[index];
  if (!swarm_.true_time || m.status.as != raft::role::leader) return;
  for (const raft::entry& e : batch.entries) {
    if (e.record_count == 0 || e.term != m.status.term) continue;
    const unix_ms ahead_ms = e.timestamp_ms - true_ms();
    if (ahead_ms <= k_ahead_max_ms && ahead_ms >= -k_behind_max_ms) continue;
    return fail(index, fmt::format("entry {} is stamped {} ms ahead of the true time",
                                   e.index.value(), ahead_ms));
  }
}

void world::check_control(std::uint64_t index, const actors::log_control& control) {
  const record_offset begin = control.begin;
  const cluster_settings keep = flags_.in_effect();
  const bool is_judged = begin.value() > model_.first_position() && !flags_.has_sole_member();
  if (is_judged && keep.retention_ms == 0 && keep.retention_bytes == 0)
    return fail(index, "expired early: the cluster has no retention");
  if (!swarm_.true_time) return;
  if (control.settled_ms > true_ms() + k_ahead_max_ms)
    return fail(index, "expires records based on a time in the future");
  if (!is_judged || keep.retention_ms == 0) return;
  const auto live = model_.live_records();
  const auto kept = std::ranges::lower_bound(live, begin.value(), {}, &model_record::position);
  if (kept == live.begin() || std::prev(kept)->position < model_.first_position()) return;
  const unix_ms age_ms = true_ms() - std::prev(kept)->time_ms;
  if (age_ms + k_ahead_max_ms >= static_cast<unix_ms>(keep.retention_ms)) return;
  fail(index, fmt::format(
                  "expired early: the record before offset {} is {} ms old; the retention is {} ms",
                  begin.value(), age_ms, keep.retention_ms));
}

// Writes have stopped, so all segments but the last must expire on every node. The last one must
// too, if it is sealed by age.
void world::wait_for_expiry() {
  if (swarm_.retention_ms == 0 || !swarm_.true_time) return;
  const std::uint64_t end_ns = time_.now_ns() + (3 * swarm_.retention_ms + 10'000) * k_ns_per_ms;
  std::uint64_t look_ns = 0;
  while (failure_.empty() && time_.run_one(end_ns)) {
    if (time_.now_ns() < look_ns) continue;
    look_ns = time_.now_ns() + 500 * k_ns_per_ms;
    trim();
  }
  // A client may have called meanwhile.
  const std::uint64_t settled_by_ns = end_ns + 30 * k_ns_per_s;
  while (failure_.empty() && !(calls_.empty() && converged())) {
    if (!time_.run_one(settled_by_ns)) return fail(k_world, "the group does not settle again");
  }
  if (!failure_.empty() || flags_.in_effect().retention_ms == 0) return;
  const machine& first = *machines_[*leader()];
  const record_offset lowest = first.store->range().lowest;
  const unix_ms old_ms = true_ms() - 2 * static_cast<unix_ms>(swarm_.retention_ms) - 5'000;
  const actors::streams_summary summary = first.store->streams()->summary();
  if (swarm_.segment_ms != 0 && summary.rules >= proto::k_cluster_version_settings) {
    for (const model_record& record : model_.live_records()) {
      if (record.position >= lowest.value() && record.time_ms < old_ms)
        return fail(k_world, fmt::format("position {} never expires", record.position));
    }
  }
  for (const raft::node_id node : first.replica->members().members()) {
    const machine& m = *machines_[node.value() - 1];
    if (m.ruined) continue;
    trim_to(node.value() - 1, {});  // like the LogActor, if a late call has sealed a segment
    if (!m.up()) return fail(node.value() - 1, "trimming failed on a healthy disk");
    const auto& log = m.store->log();
    if (m.store->range().lowest != lowest) {
      return fail(node.value() - 1, fmt::format("its log begins at offset {}, the leader's at {}",
                                                m.store->range().lowest.value(), lowest.value()));
    }
    const auto segments = log.segments();
    if (segments.size() < 2 || segments.front().last_timestamp_ms >= old_ms) continue;
    if (segments.front().next_offset == segments.front().base_offset) continue;
    if (&m != &first && segments.front().next_offset > lowest)
      continue;  // its segments end elsewhere
    if (segments.front().next_offset <= lowest &&
        segments.front().next_offset > summary.applied.kept_below)
      continue;  // it may have a spared topic or kept records, so it is left to the cleaner
    return fail(node.value() - 1,
                fmt::format("the segment at offset {} never expires; the log begins at {}",
                            segments.front().base_offset.value(), lowest.value()));
  }
}

}  // namespace cairn::sim
