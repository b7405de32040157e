// Power cuts, killed processes and pauses.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option power_cut_ms{"power_cut_ms"};  ///< unsynced writes may be lost or torn
inline constexpr option kill_ms{"kill_ms"};            ///< the disk keeps all writes
inline constexpr option all_percent{"all_percent"};    ///< of those two hit all nodes at once
inline constexpr option pause_ms{"pause_ms"};

}  // namespace opt

class process_faults final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  void before_upkeep(node& n) override;

private:
  void crash_some(testing::crash_keep keep);
  void pause();
};

}  // namespace cairn::sim
