// Compares a node's run tables with the records that removals keep.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "apps/sim/workloads/undo/removal_book.hpp"

namespace cairn::sim {

// Both return what is wrong; empty: nothing, or the tables cannot be read.

/// The node has each kept record that is not in the bucket. @pre it is ready.
[[nodiscard]] std::string find_lost_record(const actors::applied_streams& node,
                                           const removal_book& removals, const model& records);
/// Its cleaner may take all removed records. @pre it has applied all, and all removals have ended.
[[nodiscard]] std::string find_needless_record(const actors::applied_streams& node,
                                               const model& records);

}  // namespace cairn::sim
