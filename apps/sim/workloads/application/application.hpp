// An application that keeps running through undos, merges, recoveries and restores. Nothing may be
// lost or skipped without an error, and nothing may repeat beyond what the contract says.
//
// It has a node of its own, with the real storage and the real commands. So an undo can be killed
// at each of its steps, and the programs run between any two.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

namespace opt {
/// How many ways back it takes.
inline constexpr option incidents{"incidents"};
}  // namespace opt

class application final : public part {
public:
  static void draw(swarm& s, dice& d) { s.set(opt::incidents, d.sometimes(8, 2, 6)); }
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::incidents] != 0; }

  using part::part;
  void check() override;
};

}  // namespace cairn::sim
