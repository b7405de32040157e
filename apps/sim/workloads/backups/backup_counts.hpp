// What the backups and restores of a run did, to show that it has tested something.
#pragma once

#include <cstdint>

namespace cairn::sim {

struct backup_counts {
  std::uint64_t full = 0;
  std::uint64_t incremental = 0;
  std::uint64_t interrupted = 0;
  // Restores that were sure of their result.
  std::uint64_t newest = 0;
  std::uint64_t by_number = 0;
  std::uint64_t by_time = 0;
  std::uint64_t by_position = 0;
  std::uint64_t of_history = 0;
  std::uint64_t doubtful = 0;  ///< the others
  std::uint64_t resumed = 0;
};

}  // namespace cairn::sim
