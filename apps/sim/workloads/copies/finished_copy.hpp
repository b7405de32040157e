// A finished copy must be a stream like any other, although its runs have old times, and gaps that
// no compaction has made.
#pragma once

#include "apps/sim/cluster/lone_node.hpp"

namespace cairn::sim {

/// Backs the node up, lets the cluster's retention remove all that it may, and backs it up again.
/// Each backup must have exactly the records that readers get. Returns what is wrong, or nothing.
[[nodiscard]] std::string back_up_and_expire(lone_node& with_copy);

}  // namespace cairn::sim
