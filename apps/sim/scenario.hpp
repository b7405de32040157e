// A cluster with the parts that its swarm calls for. Random runs and scripted cases both use it.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "apps/sim/run.hpp"

namespace cairn::sim {

class scenario : public cluster {
public:
  /// Starts the nodes and the parts. No time has passed yet.
  scenario(std::uint64_t seed, swarm chosen);

  /// Stops the faults, lets all parts settle, and runs the last checks. Call it once.
  void finish();
  [[nodiscard]] run_report report() const;

private:
  void check_members();

  std::vector<std::unique_ptr<part>> parts_;
};

}  // namespace cairn::sim
