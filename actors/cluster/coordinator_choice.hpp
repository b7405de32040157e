// Which member coordinates Kafka's consumer groups.
#pragma once

#include "actors/messages.hpp"

namespace cairn::actors {

/// The leader if it has a Kafka port, or else the first member that has one and is no standby.
/// All nodes that know the same leader and members choose alike. 0: there is no leader, or no such
/// member.
[[nodiscard]] inline std::uint64_t coordinator_of(const cluster_report& cluster,
                                                  std::uint64_t leader) {
  std::uint64_t first = 0;
  for (const cluster_member_report& member : cluster.members) {
    if (leader == 0 || member.kafka.empty() || member.standby) continue;
    if (member.number == leader) return leader;
    if (first == 0 || member.number < first) first = member.number;
  }
  return first;
}

}  // namespace cairn::actors
