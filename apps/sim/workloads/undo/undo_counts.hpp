// What the undos of a run did, to show that it has tested something.
#pragma once

#include <cstdint>

namespace cairn::sim {

struct undo_counts {
  // Undos that were sure of their result, by the kind of removal.
  std::uint64_t deletions = 0;
  std::uint64_t topics = 0;  ///< deletions of several partitions
  std::uint64_t trims = 0;
  std::uint64_t retentions = 0;
  std::uint64_t of_cluster = 0;
  std::uint64_t doubtful = 0;  ///< the others
  std::uint64_t too_late = 0;
  std::uint64_t resumed = 0;
  std::uint64_t overdue = 0;  ///< undos of removals that only a stalled undo has kept so long
};

}  // namespace cairn::sim
