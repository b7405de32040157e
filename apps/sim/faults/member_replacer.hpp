// Adds the standbys, and replaces the founders with new nodes. It stands for the leader's
// ClusterActor, whose rules it calls, and for an operator who removes an old member the moment that
// a new one votes. After the faults, it only adds and promotes standbys.
#pragma once

#include "apps/sim/faults/member_changes.hpp"

namespace cairn::sim {

class member_replacer final : public part {
public:
  [[nodiscard]] static bool is_on(const swarm& s) {
    return s[opt::founders] + s[opt::standbys] != 0;
  }

  member_replacer(cluster& of, std::uint64_t seed);

  void start() override { look_later(); }

private:
  void look_later();
  [[nodiscard]] std::optional<raft::member_change> next_change(const node& leader) const;
  void check_promoted(const node& promoted, const node& leader) const;

  std::vector<std::uint64_t> joins_ns_;  // by index
};

}  // namespace cairn::sim
