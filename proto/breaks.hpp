// What nodes and the command line both derive from a v1::BreaksRow. Pure.
#pragma once

#include "proto/cairn/v1/break.pb.h"
#include "storage/base/jumps.hpp"
#include "storage/base/stream.hpp"

#include <fmt/format.h>

namespace cairn::proto {

[[nodiscard]] inline log_jumps jumps_of(const v1::BreaksRow& row) {
  log_jumps jumps;
  for (int i = 0; 2 * i + 1 < row.jumps_size(); ++i) {
    const record_offset begin(row.jumps(2 * i));
    jumps.add(begin, record_offset(row.jumps(2 * i + 1)),
              i < row.stable_size() ? record_offset(row.stable(i)) : begin,
              std::count(row.from_stable().begin(), row.from_stable().end(), i) != 0);
  }
  return jumps;
}

/// False if workers get all records from this position on under the shown ids.
[[nodiscard]] inline bool may_show_previous_id(const v1::BreaksRow& row, std::uint64_t position) {
  if (row.last_id_before() == 0 || row.jumps_size() < 2) return false;
  const std::uint64_t old_end = row.jumps(row.jumps_size() - 2);
  return old_end == 0 || position < old_end;  // a restore writes its records after its jump
}

/// True if a restore's break removes a stream of this name from the new cluster.
[[nodiscard]] inline bool is_removed_by_replace(std::string_view stream) {
  return stream != k_default_stream && !stream.starts_with('_');
}

/// True if a list of streams from this position may have some that a restore's break has removed
/// since. Restored streams then have their stored ids.
[[nodiscard]] inline bool precedes_replace(const v1::BreaksRow& row, std::uint64_t position) {
  return row.has_topic_ids() && row.jumps_size() >= 2 && row.jumps(0) == 0 &&
         position < row.jumps(1);
}

/// The warning before another break or a move, which forgets the previous ids.
[[nodiscard]] inline std::string changed_keys_text(const v1::BreaksRow& row,
                                                   std::string_view subscriptions) {
  return fmt::format(
      "these subscriptions may have unfinished records from before an earlier --replace: {}. "
      "Those get other idempotency keys, so a worker may apply them twice. If the old cluster "
      "still runs, let it finish them first. Otherwise, let the workers also look up each key "
      "with a stream id that is lower by {}",
      subscriptions, row.added() - row.added_before());
}

}  // namespace cairn::proto
