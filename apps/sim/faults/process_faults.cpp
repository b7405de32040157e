#include "apps/sim/faults/process_faults.hpp"

namespace cairn::sim {

void process_faults::draw(swarm& s, dice& d) {
  s.set(opt::power_cut_ms, d.sometimes(2, 1000, 8000));
  s.set(opt::kill_ms, d.sometimes(3, 1000, 8000));
  s.set(opt::all_percent, d.sometimes(2, 5, 40));
  s.set(opt::pause_ms, d.sometimes(4, 2000, 8000));
}

void process_faults::start() {
  every(opt::power_cut_ms, [this] { crash_some(testing::crash_keep::at_random); });
  every(opt::kill_ms, [this] { crash_some(testing::crash_keep::all); });
  every(opt::pause_ms, [this] { pause(); });
}

void process_faults::crash_some(testing::crash_keep keep) {
  if (!chance(opt::all_percent))
    return (random_.one_in(3) ? leader_or_any() : any_node()).crash(keep);
  for (node& n : cluster_.nodes)
    n.crash(keep);
}

// A crash in the middle of a checkpoint, of cleaning or of a copy.
void process_faults::before_upkeep(node& n) {
  if (!cluster_.has_faults() || !has(opt::power_cut_ms) || !n.rot.empty() || !random_.one_in(60))
    return;
  const std::uint64_t operations = 1 + random_.below(30);
  n.upkeep->crash_in_turn(
      operations, random_.coin() ? testing::crash_keep::at_random : testing::crash_keep::all);
}

void process_faults::pause() {
  node& n = random_.coin() ? leader_or_any() : any_node();
  if (!n.up() || n.is_paused) return;
  n.pause();
  cluster_.after(k_ns_per_ms * (50 + random_.below(4000)), [&n, life = n.life] {
    if (n.life == life) n.resume();
  });
}

}  // namespace cairn::sim
