// Finds where a reader of a lost cluster's log goes on in the cluster that was restored from it.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

struct located {
  shown_position position{};
  bool is_own = false;     ///< it was this cluster's already, so a script may pass a result again
  bool was_ahead = false;  ///< the reader may have seen records that were not restored
  shown_position revert_from{};  ///< then: the old position from which it gets everything again
  /// Records that the reader has seen come after others that it has not.
  bool may_repeat = false;
  /// Streams that were deleted between its position and the restored point. It gets no event.
  name_set missed_deletions{};
  /// Likewise, streams that may have lost their oldest records to a trim or an expiry.
  name_set missed_trims{};
  /// Compacted streams that may have purged a tombstone which the reader has not seen.
  name_set missed_tombstones{};
  bool may_miss_more = false;  ///< it may miss other deletions; only with `accept_gaps`
  /// Streams for which the result is right only if the restore has written them from this plan.
  name_set unconfirmed{};
};

/// What the user has said.
struct locate_consent {
  /// The flags have selected this point ever since it could be restored.
  bool names_point = false;
  /// The plan may be inexact, and the result unproven.
  bool accept_gaps = false;
};

/// `position` is the reader's next one in the backup's cluster. The result is that of the first
/// record or event in `cluster` that it has not seen. `plan` and `options` are those of the
/// restore. Changes nothing, and blocks. not_found: the cluster has none of the plan's streams;
/// unavailable: their restore is not finished; invalid_argument: the position is not of the
/// backup's cluster, a stream that the reader has seen was not restored from this plan, or the
/// result is unproven and `consent` does not cover that.
result<located> locate(const cluster_access& cluster, target& from, const restore_plan& plan,
                       const restore_options& options, shown_position position, pacer& pace,
                       const locate_consent& consent = {});

}  // namespace cairn::backup
