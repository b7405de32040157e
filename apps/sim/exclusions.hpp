// The faults and workloads that never meet in a drawn swarm. All others do.
#pragma once

#include "apps/sim/base/swarm.hpp"

namespace cairn::sim {

struct exclusion {
  std::vector<const option*> beside;  ///< if any of these is on
  std::vector<const option*> off;     ///< all of these are turned off
  std::string_view reason;
};

/// They are applied in this order.
[[nodiscard]] std::vector<exclusion> exclusions();

}  // namespace cairn::sim
