// Adds the standbys, and replaces the founders with new machines. It stands for the leader's
// ClusterActor, whose rules it calls, and for an operator who removes an old member the moment that
// a new one votes.
#pragma once

#include "apps/sim/base/swarm.hpp"
#include "apps/sim/cluster/machine.hpp"

namespace cairn::sim {

/// It must outlive the scheduler's last event.
class member_replacer {
public:
  /// All outlive the replacer.
  struct surroundings {
    const swarm& config;
    scheduler& time;
    const std::vector<std::unique_ptr<machine>>& machines;
    const bool& faults;  ///< after them, it only adds and promotes standbys
    // These take and give places in `machines`.
    std::function<std::optional<std::uint64_t>()> leader;
    std::function<void(std::uint64_t, raft::member_change)> propose;
    std::function<void(std::uint64_t, const std::string&)> fail;
  };

  /// Starts it.
  member_replacer(std::uint64_t seed, surroundings around);
  member_replacer(member_replacer&&) = delete;

private:
  void look_later();
  [[nodiscard]] std::optional<raft::member_change> next_change(const machine& leader) const;
  void check_promoted(raft::node_id node, const machine& leader) const;

  testing::sim_random random_;
  surroundings world_;
  std::vector<std::uint64_t> joins_ns_;  // by machine
};

}  // namespace cairn::sim
