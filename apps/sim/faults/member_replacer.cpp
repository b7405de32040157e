#include "apps/sim/faults/member_replacer.hpp"

#include "actors/replica/promotion.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "apps/sim/faults/rot.hpp"

namespace cairn::sim {

member_replacer::member_replacer(cluster& of, std::uint64_t seed)
    : part(of, seed), joins_ns_(options_[opt::founders]) {
  if (has(opt::founders)) cluster_.options.set(opt::voters, options_[opt::founders]);
  while (joins_ns_.size() < options_[opt::nodes] - options_[opt::standbys])
    joins_ns_.push_back(has(opt::founders) ? random_.below(ns_of(opt::fault_ms)) : UINT64_MAX);
  std::ranges::sort(joins_ns_);
  while (joins_ns_.size() < options_[opt::nodes])
    joins_ns_.push_back(random_.coin() ? 0 : random_.below(ns_of(opt::fault_ms) / 2));
}

void member_replacer::look_later() {
  cluster_.after(1 + random_.below(100 * k_ns_per_ms), [this] {
    if (!cluster_.has_faults() && !has(opt::standbys)) return;
    look_later();
    node* const leader = cluster_.leader();
    if (leader == nullptr || leader->is_paused) return;
    const auto change = next_change(*leader);
    if (!change) return;
    if (change->what == raft::member_change::action::add_voter)
      check_promoted(cluster_.at(change->node), *leader);
    leader->change_members({*change});
  });
}

std::optional<raft::member_change> member_replacer::next_change(const node& leader) const {
  using enum raft::member_change::action;
  const raft::core_status& now = leader.status;
  if (now.config.joint() || now.config_index > now.commit) return std::nullopt;
  const auto is_whole = [&](raft::node_id id) { return leader.store->streams()->is_whole(id); };
  const raft::node_id oldest = std::ranges::min(now.config.voters);
  const auto is_wanted = [this](raft::node_id id) {
    return cluster_.has_faults() || id.value() > options_[opt::nodes] - options_[opt::standbys];
  };
  if (cluster_.has_faults() && has(opt::founders) &&
      now.config.voters.size() > options_[opt::founders] &&
      actors::may_remove(now.config, oldest, is_whole))
    return raft::member_change{remove, oldest};
  const raft::node_set standbys = actors::standbys_of(now.config);
  for (const auto& [id, peer] : now.peers) {
    if (is_wanted(id) && raft::holds(now.config.learners, id) &&
        actors::may_promote(peer, now.config_index, now.commit, is_whole(id),
                            raft::holds(standbys, id)))
      return raft::member_change{add_voter, id};
  }
  for (const node& n : cluster_.nodes) {
    if (!n.has_joined && is_wanted(n.id) && joins_ns_[n.index] <= cluster_.now_ns())
      return raft::member_change{add_learner, n.id};
  }
  return std::nullopt;
}

// The state forgets the aborts of a finished round, so only files that have passed it can stand in
// for the old members'. A damaged manifest may take a node back after it has reported.
void member_replacer::check_promoted(const node& promoted, const node& leader) const {
  if (!promoted.up() || has(opt::file_rot_ms)) return;
  const std::uint64_t passed = promoted.store->streams()->files_round();
  const std::uint64_t finished = leader.store->streams()->with_state(
      [](const auto& state, const auto&) { return state.compaction().finished_round(); });
  if (passed >= finished) return;
  promoted.fail(fmt::format("is promoted with files of round {}, but round {} has finished", passed,
                            finished));
}

}  // namespace cairn::sim
