// What a cluster writes first after `cairnd recover`, because clients know more than its log does.
#pragma once

#include "storage/base/append.hpp"

#include <optional>
#include <unordered_map>
#include <vector>

namespace cairn::actors {

class stream_state;

/// Where the log and each stream end, without the records from the first open one on.
struct stable_ends {
  std::uint64_t position = 0;
  std::unordered_map<std::uint64_t, std::uint64_t> offsets{};  ///< by stream id
};

/// Pure. It visits every stream.
[[nodiscard]] stable_ends stable_ends_of(const stream_state& state);

/// Entries that make a break, abort the open transactions, and forget all transactional ids.
/// `break_mark` is the new cluster's id. If it is empty, or the cluster version is too low, there
/// is no break. If a crash has left a part of these entries, the jump only gets longer.
/// With `sure`, the lost cluster may have had other records after these ends.
/// `old_cluster` is the lost cluster's id, from which Kafka topics keep theirs.
///
/// A producer that still runs may have lost any part of its transaction, including its start, or
/// the Init that gave it its epoch. So neither an abort nor a higher epoch keeps it from committing
/// the rest. Without its id, it must initialise again.
///
/// Pure. They must be the next entries that `state` applies.
[[nodiscard]] std::vector<append_item> recovery_writes(const stream_state& state,
                                                       std::string_view break_mark = {},
                                                       const std::optional<stable_ends>& sure = {},
                                                       std::string_view old_cluster = {});

}  // namespace cairn::actors
