#include "apps/sim/draw.hpp"

#include "apps/sim/exclusions.hpp"
#include "apps/sim/faults/network_faults.hpp"
#include "apps/sim/faults/process_faults.hpp"
#include "apps/sim/faults/small_disks.hpp"
#include "apps/sim/parts.hpp"
#include "apps/sim/workloads/backups/backup_operator.hpp"
#include "apps/sim/workloads/streams/stream_operator.hpp"

namespace cairn::sim {
namespace {

// Leaders change often, while their entries are partly replicated (Raft paper, figure 8).
void favour_coups(swarm& s, dice& d) {
  s.set(opt::small_windows, 1);
  s.set(opt::append_bytes, 1);
  s.set(opt::delay_min_us, 10'000);
  s.set(opt::delay_jitter_us, 1000 * d.between(40, 150));
  s.set(opt::disk_delay_us, d.between(100, 30'000));
  s.set(opt::think_ms, d.between(5, 50));
}

// Much is written and deleted, while members are away, lack room or fail to copy. As with the
// default settings, a segment is much larger than an entry, a follower's window and a block of the
// disk.
void favour_lagging_members(swarm& s, dice& d) {
  s.set(opt::segment_bytes, 128 * 1024);
  s.set(opt::small_windows, 1);
  s.set(opt::append_bytes, 4000);
  if (s[opt::cap_segments] != 0 || d.one_in(5)) s.set(opt::cap_segments, d.between(8, 48));

  s.set(opt::delay_jitter_us, d.between(10, 5000));
  s.set(opt::loss_percent, d.sometimes(3, 1, 2));
  s.set(opt::disk_delay_us, d.between(100, 3000));
  s.set(opt::partition_ms, d.sometimes(3, 10'000, 20'000));
  s.set(opt::power_cut_ms, d.sometimes(3, 10'000, 20'000));
  s.set(opt::kill_ms, d.between(5000, 15'000));
  s.set(opt::down_ms, d.between(2000, 6000));

  s.set(opt::clients, 2);
  s.set(opt::think_ms, d.between(20, 60));
  s.set(opt::client_timeout_ms, 500);
  s.set(opt::batch_records_max, 3);
  s.set(opt::record_bytes_max, d.between(6000, 10'000));
  s.set(opt::read_percent, 10);
  s.set(opt::leader_percent, 90);
  s.set(opt::streams, d.between(2, 4));
  s.set(opt::lasting_streams, 1);
  s.set(opt::whole_streams, d.below(2));
  s.set(opt::manage_ms, d.between(500, 3000));
  if (!d.one_in(5)) return;
  s.set(opt::fault_ms, 70'000);
  s.set(opt::think_ms, 400);
  s.set(opt::backup_ms, s[opt::backup_ms] * 7 / 2);
}

}  // namespace

swarm draw_swarm(std::uint64_t seed, std::uint64_t nodes) {
  swarm s;
  dice d(seed);
  draw_cluster(s, d, nodes);
  for (const part_kind& kind : part_kinds()) {
    dice own(kind.seed_in(~seed));
    kind.draw(s, own);
  }
  const auto is_on = [&s](const option* one) { return s[*one] != 0; };
  if (is_on(&opt::coup_percent)) {
    favour_coups(s, d);
  } else if (is_on(&opt::small_disks) || is_on(&opt::failed_copy_percent)) {
    favour_lagging_members(s, d);
  }
  for (const exclusion& row : exclusions()) {
    if (std::ranges::none_of(row.if_any, is_on)) continue;
    for (const option* const one : row.turn_off)
      s.set(*one, 0);
  }
  return s;
}

}  // namespace cairn::sim
