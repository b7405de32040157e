// The faults and workloads that never meet.
#pragma once

#include "apps/sim/base/swarm.hpp"

namespace cairn::sim {

struct exclusion {
  std::vector<const option*> if_any;  ///< of these is on
  std::vector<const option*> turn_off;
  std::string_view reason;
};

/// They are applied in this order.
[[nodiscard]] std::vector<exclusion> exclusions();

}  // namespace cairn::sim
