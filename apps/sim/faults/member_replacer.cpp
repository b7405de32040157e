#include "apps/sim/faults/member_replacer.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::sim {

member_replacer::member_replacer(std::uint64_t seed, surroundings around)
    : random_(seed), world_(std::move(around)), joins_ns_(world_.config.founders) {
  const swarm& s = world_.config;
  while (joins_ns_.size() < s.nodes - s.standbys)
    joins_ns_.push_back(s.founders == 0 ? UINT64_MAX : random_.below(s.fault_ms * k_ns_per_ms));
  std::ranges::sort(joins_ns_);
  while (joins_ns_.size() < s.nodes)
    joins_ns_.push_back(random_.coin() ? 0 : random_.below(s.fault_ms * k_ns_per_ms / 2));
  look_later();
}

void member_replacer::look_later() {
  world_.time.after(1 + random_.below(100 * k_ns_per_ms), [this] {
    if (!world_.faults && world_.config.standbys == 0) return;
    look_later();
    const auto leads = world_.leader();
    if (!leads || world_.machines[*leads]->paused) return;
    const auto change = next_change(*world_.machines[*leads]);
    if (!change) return;
    if (change->what == raft::member_change::action::add_voter)
      check_promoted(change->node, *world_.machines[*leads]);
    world_.propose(*leads, *change);
  });
}

std::optional<raft::member_change> member_replacer::next_change(const machine& leader) const {
  using enum raft::member_change::action;
  const raft::core_status& now = leader.status;
  if (now.config.joint() || now.config_index > now.commit) return std::nullopt;
  const auto is_whole = [&](raft::node_id node) { return leader.store->streams()->is_whole(node); };
  const raft::node_id oldest = std::ranges::min(now.config.voters);
  const auto is_wanted = [this](raft::node_id node) {
    return world_.faults || node.value() > world_.config.nodes - world_.config.standbys;
  };
  if (world_.faults && world_.config.founders != 0 &&
      now.config.voters.size() > world_.config.founders &&
      actors::may_remove(now.config, oldest, is_whole))
    return raft::member_change{remove, oldest};
  const raft::node_set standbys = actors::standbys_of(now.config);
  for (const auto& [node, peer] : now.peers) {
    if (is_wanted(node) && raft::holds(now.config.learners, node) &&
        actors::may_promote(peer, now.config_index, now.commit, is_whole(node),
                            raft::holds(standbys, node)))
      return raft::member_change{add_voter, node};
  }
  for (const auto& m : world_.machines) {
    if (!m->has_joined && is_wanted(m->node) &&
        joins_ns_[m->node.value() - 1] <= world_.time.now_ns())
      return raft::member_change{add_learner, m->node};
  }
  return std::nullopt;
}

// The state forgets the aborts of a finished round, so only files that have passed it can stand in
// for the old members'. A damaged manifest may take a node back after it has reported.
void member_replacer::check_promoted(raft::node_id node, const machine& leader) const {
  const machine& m = *world_.machines[node.value() - 1];
  if (!m.up() || world_.config.file_rot_ms != 0) return;
  const std::uint64_t passed = m.store->streams()->files_round();
  const std::uint64_t finished = leader.store->streams()->with_state(
      [](const auto& state, const auto&) { return state.compaction().finished_round(); });
  if (passed >= finished) return;
  world_.fail(node.value() - 1,
              fmt::format("is promoted with files of round {}, but round {} has finished", passed,
                          finished));
}

}  // namespace cairn::sim
