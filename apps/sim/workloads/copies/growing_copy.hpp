// Copies a topic that grows between passes, as an import does. It has a node of its own. Passes are
// killed at any command, guards refuse them, and the node restarts between them.
//
// The rule: the topic refuses appends until the finish, and then has exactly the source's records.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

namespace opt {
inline constexpr option copy_passes{"copy_passes"};
}  // namespace opt

class growing_copy final : public part {
public:
  static void draw(swarm& s, dice& d) { s.set(opt::copy_passes, d.sometimes(8, 1, 5)); }
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::copy_passes] != 0; }

  using part::part;
  void check() override;
};

}  // namespace cairn::sim
