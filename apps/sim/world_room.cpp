// Small disks and failing copies. Checks that such a member harms no other, that it knows when it
// is half filled, and that the cap on the log's size and the quotas count only live records.
#include "actors/state/stream_state.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/streams/live/stream_holes.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/undo/undo_operator.hpp"
#include "apps/sim/world.hpp"

namespace cairn::sim {
namespace {

/// More than a run takes in the log and in its table, besides its records.
constexpr std::uint64_t k_run_overhead_bytes = 200;
constexpr std::uint64_t k_measured_ns = 10 * k_ns_per_s;

}  // namespace

void world::plan_small_disks() {
  for (std::uint64_t number = 0; number < swarm_.small_disks; ++number) {
    const std::uint64_t i = number == 0 && swarm_.standbys != 0 ? swarm_.nodes - 1 : number;
    time_.after(1 + random_.below(swarm_.fault_ms * k_ns_per_ms / 2), [this, i] {
      machine& m = *machines_[i];
      // A smaller disk would not reserve a whole segment for cleaning.
      const std::uint64_t used_bytes = m.disk.used_bytes();
      const std::uint64_t bytes =
          std::max(24 * swarm_.segment_bytes,
                   used_bytes + 3 * swarm_.segment_bytes + random_.below(used_bytes + 1));
      note(i, "its disk stops growing: bytes", bytes);
      m.disk.set_capacity_bytes(m.capacity_bytes = bytes);
    });
  }
}

// Runs once a second after the faults, because clients continue for a while.
void world::fit_small_disks() {
  if (swarm_.small_disks == 0) return;
  const std::vector<model_record> live = model_.live_records();
  std::uint64_t needed_bytes = 16 * swarm_.segment_bytes;
  for (log_index i(1); i <= model_.applied(); i = i.next()) {
    const raft::entry& e = written_.at({i, truth_.term_of(i)});
    const auto first =
        std::ranges::lower_bound(live, e.base_offset.value(), {}, &model_record::position);
    const bool has_live = first != live.end() && first->position < e.next_offset().value();
    if (has_live) needed_bytes += (e.payload.size() + k_run_overhead_bytes) * 3 / 2;
  }
  // Events are live too, and identities are in the state. It is on the disk up to three times.
  std::uint64_t state_bytes = 0;
  std::uint64_t undo_bytes = 0;
  for (const auto& m : machines_) {
    if (!m->up()) continue;
    state_bytes = std::max(state_bytes, m->streams->counts().state_bytes);
    undo_bytes = std::max(undo_bytes, m->streams->counts().undo_bytes);
  }
  needed_bytes += 3 * state_bytes;
  for (const std::uint64_t interval_ms : {swarm_.manage_ms, swarm_.durable_ms})
    needed_bytes += interval_ms == 0 ? 0 : swarm_.fault_ms / interval_ms * k_run_overhead_bytes;
  for (const auto& m : machines_) {
    if (!m->capacity_bytes) continue;
    // A standby's full disk cancels no undo, so it must hold the kept records too.
    const bool is_standby = m->node.value() > swarm_.nodes - swarm_.standbys;
    std::uint64_t bytes = std::max(m->capacity_bytes.value_or(0),
                                   needed_bytes + (is_standby ? undo_bytes * 3 / 2 : 0));
    // Making room needs space for one segment, which the faults may have taken. Give it once.
    const bool lacks_room = m->disk.used_bytes() + swarm_.segment_bytes > bytes;
    if (lacks_room && !std::exchange(m->got_room, true)) bytes += swarm_.segment_bytes;
    m->disk.set_capacity_bytes(m->capacity_bytes = bytes);
  }
  time_.after(k_ns_per_s, [this] { fit_small_disks(); });
}

void world::spoil_copy(packet& p) {
  if (!faults_ || swarm_.failed_copy_percent == 0 || p.body.empty()) return;
  if (random_.below(100) < swarm_.failed_copy_percent) p.body = p.body.slice(0, p.body.size() - 1);
}

// Whatever the others ask for, a node with a good disk must get rid of its dead records.
void world::check_dead_records(std::uint64_t index) {
  machine& m = *machines_[index];
  dead_watch& watch = m.dead;
  const std::uint64_t passed_ns =
      std::min(time_.now_ns() - std::exchange(watch.seen_ns, time_.now_ns()), k_ns_per_s);
  std::uint64_t live_bytes = 0;
  std::uint64_t dead_bytes = 0;
  std::uint64_t front_bytes = 0;
  std::uint64_t front = 0;
  bool in_front = true;
  const auto tables = m.store->streams()->tables();
  for (const auto& table : tables->files) {
    live_bytes += table->info.disk_bytes() - table->dead_bytes();
    if (table->info.cleaned) {
      front = table->info.end;
      continue;
    }
    dead_bytes += table->dead_bytes();
    in_front = in_front && table->live_bytes == 0;
    if (in_front) front_bytes += table->dead_bytes();
  }
  const actors::stream_store_counts counts = m.streams->counts();
  const bool healthy = !m.capacity_bytes && swarm_.disk_full_ms == 0 && swarm_.rot_ms == 0 &&
                       !m.flipped && counts.damaged_files == 0 && counts.unready.empty();
  const bool many = dead_bytes > live_bytes + 8 * swarm_.segment_bytes + 2 * counts.state_bytes;
  const bool stays = std::exchange(watch.front, front) == front;
  watch.many_ns = healthy && many && stays ? watch.many_ns + passed_ns : 0;
  watch.front_ns =
      healthy && stays && front_bytes >= swarm_.segment_bytes ? watch.front_ns + passed_ns : 0;
  if (watch.many_ns > 5 * k_ns_per_s || watch.front_ns > 35 * k_ns_per_s) {
    fail(index, fmt::format("keeps {} dead bytes in its log for too long; {} are live", dead_bytes,
                            live_bytes));
  }
}

// Leaves out the log's start: a node whose disk is full may release records early, and is not ready
// for that reason.
void world::check_holes(std::uint64_t index) {
  const machine& m = *machines_[index];
  if (broken_rows_of(*m.store) != 0) return fail(index, "has dropped broken rows of its state");
  if (!m.streams->counts().unready.empty()) return;
  if (undos_) undos_->check_files(m);
  const auto holes = actors::find_holes(*m.store->streams(), {});
  if (!holes || holes->empty()) return;
  fail(index, fmt::format("is ready, but stream {} lacks records below offset {}",
                          holes->begin()->first, holes->begin()->second));
}

// At rest, every member's figures must soon be right. A damaged table cannot be measured.
void world::wait_for_usage() {
  if (!quotas_) return;
  const std::uint64_t end_ns = time_.now_ns() + k_measured_ns;
  run_until("waits for measurements", [&] {
    if (!calls_.empty() || !converged()) return false;
    for (const raft::node_id node : machines_[*leader()]->replica->members().members()) {
      machine& m = *machines_[node.value() - 1];
      if (m.flipped) continue;
      const std::string wrong = quotas_->compare(m);
      if (wrong.empty()) continue;
      if (time_.now_ns() > end_ns) fail(node.value() - 1, wrong);
      mend_tables(m);
      return false;
    }
    return true;
  });
  quotas_->check_refusals(truth_);
}

// Notes from which position on the live records may be larger than the cap.
void world::watch_cap(machine& m) const {
  const std::uint64_t cap_bytes = m.store->streams()->settings().retention_bytes;
  if (cap_bytes == 0) return;
  const std::uint64_t end = m.store->streams()->summary().applied.next_position.value();
  const auto tables = m.store->streams()->tables();
  const cap_watch last = std::exchange(m.cap, {end, cap_bytes, tables});
  if (last.end == end && last.cap_bytes == cap_bytes && last.tables.lock() == tables) return;
  if (m.crowded_below >= end) return;
  std::vector<storage::run> runs;
  actors::live_scan scan(*m.store->streams(), m.crowded_below, end);
  scan.skip_kept();
  while (scan.next())
    runs.insert(runs.end(), scan.runs().begin(), scan.runs().end());
  if (!scan.outcome()) {
    m.crowded_below = end;
    return;
  }
  m.store->streams()->with_state([&runs](const actors::stream_state& state, const auto&) {
    std::erase_if(runs,
                  [&](const auto& r) { return state.topics().spared_from(r.stream).has_value(); });
  });
  // The node estimates within one table.
  std::uint64_t bytes = std::min(swarm_.segment_bytes, cap_bytes);
  for (; !runs.empty() && bytes <= cap_bytes; runs.pop_back()) {
    bytes += runs.back().size + k_run_overhead_bytes;
    if (bytes > cap_bytes) m.crowded_below = std::max(m.crowded_below, runs.back().position + 1);
  }
}

void world::check_cap(std::uint64_t index, record_offset begin) {
  const machine& m = *machines_[index];
  for (const segment_info& segment : m.store->streams()->all_segments(m.store->log().segments())) {
    if (segment.next_offset != begin) continue;
    if (segment.base_offset.value() < m.crowded_below) return;
    return fail(index, fmt::format("the cap would take the records below position {}, although the "
                                   "live ones fit",
                                   begin.value()));
  }
}

}  // namespace cairn::sim
