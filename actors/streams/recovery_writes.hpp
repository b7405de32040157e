// What a cluster writes first after `cairnd recover`, because clients know more than its log does.
#pragma once

#include "storage/base/append.hpp"

#include <vector>

namespace cairn::actors {

class stream_state;

/// Entries that make a break, abort the open transactions, and forget all transactional ids.
/// `break_mark` is the new cluster's id. If it is empty, or the cluster version is too low, there
/// is no break. If a crash has left a part of these entries, the jump only gets longer.
///
/// A producer that still runs may have lost any part of its transaction, including its start, or
/// the Init that gave it its epoch. So neither an abort nor a higher epoch keeps it from committing
/// the rest. Without its id, it must initialise again.
///
/// Pure. They must be the next entries that `state` applies.
[[nodiscard]] std::vector<append_item> recovery_writes(const stream_state& state,
                                                       std::string_view break_mark = {});

}  // namespace cairn::actors
