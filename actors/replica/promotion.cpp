#include "actors/replica/promotion.hpp"

#include "proto/cluster_context.hpp"
#include "storage/base/planted_bug.hpp"

#include <algorithm>
#include <set>

namespace cairn::actors {

raft::node_set standbys_of(const raft::configuration& members) {
  raft::node_set found;
  if (members.learners.empty() || planted(98)) return found;
  const auto context = proto::decode_cluster_context(members.context.span());
  for (const raft::node_id node : members.learners) {
    const auto* const member = context ? context->by_number(node.value()) : nullptr;
    if (member != nullptr && member->standby) found.push_back(node);
  }
  return found;
}

raft::node_set standbys_since(const raft::config_history& configs, log_index commit) {
  std::set<raft::node_id> found;
  for (auto item = configs.items().rbegin(); item != configs.items().rend(); ++item) {
    for (const raft::node_id node : standbys_of(item->config)) {
      // A commit may need a voter. The entry that took its flag was committed before it became one.
      if (!configs.latest().config.is_voter(node)) found.insert(node);
    }
    if (item->index <= commit) break;
  }
  return {found.begin(), found.end()};
}

// The learner must have all that was written before it joined. A small lag is not enough: it may be
// stuck at an entry that the leader cannot read.
bool may_promote(const raft::peer_status& learner, log_index members_index, log_index commit,
                 bool is_whole, bool is_standby) {
  constexpr std::uint64_t k_lag_entries_max = 512;
  if (is_standby) return false;
  return learner.active && learner.replicating() && learner.match >= members_index &&
         learner.match.value() + k_lag_entries_max >= commit.value() && (is_whole || planted(96));
}

bool may_remove(const raft::configuration& members, raft::node_id gone,
                const std::function<bool(raft::node_id)>& is_whole) {
  const auto stays_whole = [&](raft::node_id voter) { return voter != gone && is_whole(voter); };
  return !members.is_voter(gone) || std::ranges::any_of(members.voters, stays_whole) || planted(96);
}

}  // namespace cairn::actors
