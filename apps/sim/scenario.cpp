#include "apps/sim/scenario.hpp"

#include "apps/sim/cluster/raft_checks.hpp"
#include "apps/sim/parts.hpp"

namespace cairn::sim {

scenario::scenario(std::uint64_t seed, swarm chosen) : cluster(seed, std::move(chosen)) {
  for (const part_kind& kind : part_kinds()) {
    if (kind.is_on(options)) add(*parts_.emplace_back(kind.make(*this, kind.seed_in(seed))));
  }
  start();
  for (const auto& one : parts_)
    one->start();
}

void scenario::finish() {
  const auto each_part = [this](void (part::*what)()) {
    for (const auto& one : parts_) {
      if (ok()) std::invoke(what, *one);
    }
  };
  if (!ok()) return;
  stop_faults();
  each_part(&part::stop_faults);
  revive();
  each_part(&part::settle);
  // Nobody has waited for the nodes that are no members, so they may be writing, or unrepaired.
  for (const node& n : nodes) {
    if (ok() && n.up() && n.driver->is_between_writes() && n.rot.empty()) n.fail(check_restart(n));
  }
  if (ok()) check_members();
  each_part(&part::check);
}

// Members that have restarted or copied their state must not differ from the others.
void scenario::check_members() {
  std::vector<std::string> first;
  for (node* const member : members_of(*leader())) {
    if (member->ruined) continue;
    member->mend_tables();
    tell(&observer::files_changed, *member);
    for (const auto& one : parts_) {
      if (ok()) one->check_member(*member);
    }
    const auto rows = member->store->streams()->take_checkpoint(true).rows.blocks;
    if (first.empty()) first = rows;
    if (rows != first) return member->fail("its state differs from that of another member");
  }
}

run_report scenario::report() const {
  run_report made{.broken = failure(),
                  .trace_hash = events().hash(),
                  .event_count = time.event_count(),
                  .virtual_ns = now_ns(),
                  .counts = counts};
  made.counts.add(records.transactions().counts());
  made.counts.add("cluster", "leaders", log.leader_count());
  made.counts.add("cluster", "removed", std::ranges::count_if(nodes, &node::is_removed));
  made.counts.add("bucket", "packs", bucket ? bucket->packs().size() : 0);
  for (const auto& one : parts_)
    one->count(made.counts);
  if (ok()) return made;
  made.last_events = events().text();
  for (const node& n : nodes)
    made.last_events += n.describe();
  for (const auto& one : parts_)
    made.last_events += one->describe();
  return made;
}

}  // namespace cairn::sim
