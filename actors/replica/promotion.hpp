// The leader's rules for who may vote. Pure. A member is *whole* if its files have passed all
// finished rounds of compaction: see applied_streams::is_whole().
#pragma once

#include "actors/raft/configuration.hpp"
#include "actors/raft/status.hpp"

#include <functional>

namespace cairn::actors {

/// The learners that stay learners. The entry that adds one says so, and thus every leader knows.
[[nodiscard]] raft::node_set standbys_of(const raft::configuration& members);

/// The nodes that may get only committed entries: those that any configuration from `commit` on
/// lists as standbys. Their own logs may end before the entry that removes or promotes them. The
/// committed configuration is not enough, because a restarted leader's `commit` can be old.
[[nodiscard]] raft::node_set standbys_since(const raft::config_history& configs, log_index commit);

/// True if the leader should propose the learner as a voter. The Raft core may still refuse.
/// `members_index`: the entry of the newest configuration.
[[nodiscard]] bool may_promote(const raft::peer_status& learner, log_index members_index,
                               log_index commit, bool is_whole, bool is_standby = false);

/// False if `gone` is a voter, and no other voter is whole: they may need its files.
[[nodiscard]] bool may_remove(const raft::configuration& members, raft::node_id gone,
                              const std::function<bool(raft::node_id)>& is_whole);

}  // namespace cairn::actors
