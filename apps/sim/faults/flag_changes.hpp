// Nodes that restart with other flags or a newer release, and an operator who changes the cluster's
// settings.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option flag_ms{"flag_ms"};
/// Nodes that start before this time assume `old_version`. One that restarts brings the new rules.
/// With standbys, the configuration names the version instead.
inline constexpr option upgrade_at_ms{"upgrade_at_ms"};
inline constexpr option old_version{"old_version", proto::k_cluster_version_history, 1};
/// 1: nodes that start in the first second assume the version that came with restores.
inline constexpr option starts_at_version_2{"starts_at_version_2"};

}  // namespace opt

class flag_changes final : public part {
public:
  static void draw(swarm& s, dice& d);
  flag_changes(cluster& of, std::uint64_t seed);

  void start() override;
  void configure(const node& n, node_config& config) const override;

private:
  void change();
  void announce();
};

}  // namespace cairn::sim
