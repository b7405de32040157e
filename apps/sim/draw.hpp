// Draws the swarm of a seed.
#pragma once

#include "apps/sim/base/swarm.hpp"

namespace cairn::sim {

/// It has a setting for every option. `nodes`: 3 to 7, or 0: drawn from the seed.
[[nodiscard]] swarm draw_swarm(std::uint64_t seed, std::uint64_t nodes);

}  // namespace cairn::sim
