#pragma once
// Invariants of a core's state and transitions. Tests and the simulator check them after every
// step, using only status().

#include "actors/raft/config.hpp"
#include "actors/raft/status.hpp"

#include <string>

namespace cairn::raft {

/// The first invariant that `s` breaks, in words; empty if none.
[[nodiscard]] std::string broken_invariant(const core_status& s, const core_config& config);

/// The first invariant broken between `before` and `after` in one process; empty if none.
[[nodiscard]] std::string broken_transition(const core_status& before, const core_status& after);

}  // namespace cairn::raft
