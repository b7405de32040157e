#include "apps/sim/faults/clock_faults.hpp"

namespace cairn::sim {
namespace {

constexpr unix_ms k_hour_ms = 3'600'000;
constexpr unix_ms k_year_ms = 365 * 24 * k_hour_ms;
/// Allows for slow disks, and for delays of the messages that carry the time.
constexpr unix_ms k_behind_max_ms = 20'000;

std::uint64_t hours_of(unix_ms offset_ms) {
  return static_cast<std::uint64_t>(std::max<unix_ms>(offset_ms, 0) / k_hour_ms);
}

}  // namespace

void clock_faults::draw(swarm& s, dice& d) {
  s.set(opt::wrong_clocks, d.sometimes(3, 1, (s[opt::voters] - 1) / 2));
  s.set(opt::clock_jump_ms,
        s[opt::wrong_clocks] != 0 ? d.between(500, 4000) : d.sometimes(4, 1000, 5000));
}

clock_faults::clock_faults(cluster& of, std::uint64_t seed) : part(of, seed) {
  for (node& n : cluster_.nodes) {
    if (n.index < options_[opt::wrong_clocks] && random_.coin()) n.wall_offset_ms = -k_epoch_ms;
  }
}

void clock_faults::start() {
  every(opt::clock_jump_ms, [this] { jump(); });
}

void clock_faults::jump() {
  const auto within_an_hour = [this] {
    return static_cast<unix_ms>(random_.below(2 * k_hour_ms)) - k_hour_ms;
  };
  if (!has(opt::wrong_clocks)) {
    const unix_ms offset_ms = within_an_hour();
    any_node().wall_offset_ms = offset_ms;
    return;
  }
  node& n = cluster_.nodes[random_.below(options_[opt::wrong_clocks])];
  const std::array<unix_ms, 5> offsets_ms{0, 0, within_an_hour(), k_year_ms, -k_epoch_ms};
  n.wall_offset_ms = offsets_ms.at(random_.below(offsets_ms.size()));
  n.note("its clock jumps: hours ahead, behind", hours_of(n.wall_offset_ms),
         hours_of(-n.wall_offset_ms));
}

void clock_faults::persisted(node& n, const raft::persist_batch& batch) {
  if (!n.leads() || !has_true_time(options_)) return;
  // Without the right clock of a lost node, time need not catch up after an outage.
  const bool may_lag = has(opt::wrong_clocks) && std::ranges::any_of(cluster_.nodes, &node::ruined);
  for (const raft::entry& e : batch.entries) {
    if (e.record_count == 0 || e.term != n.status.term) continue;
    const unix_ms ahead_ms = e.timestamp_ms - cluster_.true_ms();
    if (ahead_ms <= k_ahead_max_ms && (may_lag || ahead_ms >= -k_behind_max_ms)) continue;
    return n.fail(
        fmt::format("entry {} is stamped {} ms ahead of the true time", e.index.value(), ahead_ms));
  }
}

}  // namespace cairn::sim
