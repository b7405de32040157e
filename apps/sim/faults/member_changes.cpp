#include "apps/sim/faults/member_changes.hpp"

namespace cairn::sim {

void member_changes::draw(swarm& s, dice& d) {
  s.set(opt::member_ms, s[opt::nodes] >= 4 ? d.sometimes(2, 1000, 6000) : 0);
  // Random changes would promote a standby.
  s.set(opt::founders,
        s[opt::member_ms] != 0 ? d.sometimes(s[opt::standbys] != 0 ? 1 : 4, 1, 3) : 0);
  s.set(opt::transfer_ms, d.sometimes(3, 1000, 6000));
}

void member_changes::start() {
  if (!has(opt::founders) && !has(opt::standbys)) every(opt::member_ms, [this] { change(); });
  every(opt::transfer_ms, [this] { leader_or_any().transfer_leadership(any_id()); });
}

raft::node_id member_changes::any_id() {
  return raft::node_id(1 + random_.below(cluster_.nodes.size()));
}

void member_changes::change() {
  using enum raft::member_change::action;
  node& asked = leader_or_any();
  std::vector<raft::member_change> changes(1 + random_.below(2));
  for (raft::member_change& one : changes) {
    one.node = any_id();
    one.what = std::array{add_voter, add_voter, add_learner, remove}.at(random_.below(4));
  }
  asked.change_members(std::move(changes));
}

}  // namespace cairn::sim
