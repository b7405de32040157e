#include "apps/sim/faults/small_disks.hpp"

namespace cairn::sim {

void small_disks::draw(swarm& s, dice& d) {
  const bool lags = d.one_in(16);
  s.set(opt::small_disks, !lags || d.one_in(4) ? 0 : d.between(1, (s[opt::voters] - 1) / 2));
  s.set(opt::failed_copy_percent, !lags ? 0 : d.coin() ? 100 : d.sometimes(2, 5, 50));
}

void small_disks::start() {
  for (std::uint64_t i = 0; i < options_[opt::small_disks]; ++i) {
    node& n = i == 0 && has(opt::standbys) ? cluster_.nodes.back() : cluster_.nodes[i];
    cluster_.after(1 + random_.below(ns_of(opt::fault_ms) / 2), [this, &n] { stop_growth(n); });
  }
}

void small_disks::configure(const node& /*n*/, node_config& config) const {
  if (has(opt::small_disks)) config.replica.room_wanted_bytes = options_[opt::segment_bytes] / 8;
}

// A smaller disk would not reserve a whole segment for cleaning.
void small_disks::stop_growth(node& n) {
  const std::uint64_t segment_bytes = options_[opt::segment_bytes];
  const std::uint64_t used_bytes = n.disk.used_bytes();
  const std::uint64_t bytes =
      std::max(24 * segment_bytes, used_bytes + 3 * segment_bytes + random_.below(used_bytes + 1));
  n.note("its disk stops growing: bytes", bytes);
  n.disk.set_capacity_bytes(n.capacity_bytes = bytes);
}

std::uint64_t small_disks::live_bytes() const {
  const std::vector<model_record> live = model_.live_records();
  std::uint64_t bytes = 0;
  for (log_index i(1); i <= model_.applied(); i = i.next()) {
    const raft::entry& e = cluster_.entry(i);
    const auto first =
        std::ranges::lower_bound(live, e.base_offset.value(), {}, &model_record::position);
    if (first != live.end() && first->position < e.next_offset().value())
      bytes += (e.payload.size() + k_run_overhead_bytes) * 3 / 2;
    // Deletions and trims stay as events.
    std::vector<proto::command> write;
    for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);)
      bytes += write[0].is<proto::op::append>() ? 0 : k_run_overhead_bytes;
  }
  return bytes;
}

// Runs once a second after the faults, because clients continue for a while.
void small_disks::fit() {
  if (!has(opt::small_disks)) return;
  const std::uint64_t segment_bytes = options_[opt::segment_bytes];
  std::uint64_t state_bytes = 0;
  std::uint64_t undo_bytes = 0;
  for (const node& n : cluster_.nodes) {
    if (!n.up()) continue;
    state_bytes = std::max(state_bytes, n.streams->counts().state_bytes);
    undo_bytes = std::max(undo_bytes, n.streams->counts().undo_bytes);
  }
  // The state is on the disk up to three times.
  const std::uint64_t needed_bytes = 16 * segment_bytes + live_bytes() + 3 * state_bytes;
  for (node& n : cluster_.nodes) {
    if (!n.capacity_bytes) continue;
    // A standby's full disk cancels no undo, so it must hold the kept records too.
    const bool is_standby = n.index >= options_[opt::nodes] - options_[opt::standbys];
    std::uint64_t bytes =
        std::max(*n.capacity_bytes, needed_bytes + (is_standby ? undo_bytes * 3 / 2 : 0));
    // Making room needs space for one segment, which the faults may have taken. Give it once.
    const bool lacks_room = n.disk.used_bytes() + segment_bytes > bytes;
    if (lacks_room && got_room_.insert(n.id).second) bytes += segment_bytes;
    n.disk.set_capacity_bytes(n.capacity_bytes = bytes);
  }
  cluster_.after(k_ns_per_s, [this] { fit(); });
}

void small_disks::after_upkeep(node& /*n*/, actors::stream_effects& out) {
  if (!cluster_.has_faults() || !has(opt::failed_copy_percent)) return;
  for (auto& [to, parts] : out.messages) {
    if (!parts.body.empty() && chance(opt::failed_copy_percent))
      parts.body = parts.body.slice(0, parts.body.size() - 1);
  }
}

}  // namespace cairn::sim
