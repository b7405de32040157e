// Which removals end first when a member needs their space. Pure, and the same on all members. See
// docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/state/upkeep/removal_table.hpp"

namespace cairn::actors {

struct removal_choice {
  std::vector<std::uint64_t> numbers;  ///< of ordinary rows, in the order in which they end
  std::uint64_t bytes = 0;             ///< an estimate of what that frees
};

/// Takes rows until they free `bytes`: the routine trims, and then each time the oldest row of the
/// subject that keeps the most, with the older rows of its name. Records below the position
/// `bucket_end` take no space on a disk, and do not count.
[[nodiscard]] removal_choice choose_removals(const removal_table& kept, std::uint64_t bucket_end,
                                             std::uint64_t bytes, bool only_routine);

}  // namespace cairn::actors
