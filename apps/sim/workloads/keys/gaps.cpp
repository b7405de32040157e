#include "apps/sim/workloads/keys/gaps.hpp"

#include "apps/sim/faults/clock_faults.hpp"

namespace cairn::sim {

void gaps::draw(swarm& s, dice& d) {
  s.set(opt::keyed_ms, d.sometimes(3, 60, 400));
}

gaps::gaps(cluster& of, std::uint64_t seed)
    : part(of, seed),
      checker(of.records, of.counts, !has(opt::clock_jump_ms) && !has(opt::wrong_clocks)) {}

std::string gaps::describe() const {
  std::string text;
  for (const node& n : cluster_.nodes) {
    if (!n.up()) continue;
    text += fmt::format("gaps of node {}:\n", n.id.value());
    const actors::stream_store_counts counts = n.streams->counts();
    for (const actors::round_wait& one : counts.compaction.waits)
      text += fmt::format("  the round waits: node {} {}\n", one.node.value(), one.reason);
    text += checker.text_of(*n.store);
  }
  return text + checker.text();
}

}  // namespace cairn::sim
