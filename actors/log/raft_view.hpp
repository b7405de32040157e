#pragma once
// State that a RaftActor shares with gateway ports: the leader, and a group report updated a few
// times per second.

#include "actors/messages.hpp"
#include "actors/raft/ready.hpp"
#include "storage/base/latest.hpp"

#include <memory>
#include <string>

namespace cairn::actors {

struct raft_facts {
  raft::leadership lead;
  std::string leader;                     ///< node id; empty: unknown
  std::uint64_t leaderless_since_ns = 0;  ///< monotonic; 0: there is a leader
};

/// Thread-safe.
struct raft_view : latest<raft_facts> {
  latest<raft_report> report;         ///< for metrics; without members before the first tick
  latest<caf::actor_addr> task_port;  ///< the gateway port that gets subscription_tasks
};

}  // namespace cairn::actors
