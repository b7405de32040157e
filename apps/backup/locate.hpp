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
  /// The position is so high that it probably follows a break which the backup does not know.
  bool follows_unknown_break = false;
  /// Streams for which the result is right only if this plan is the one that was restored.
  name_set unconfirmed{};
};

struct locate_hints {
  record_offset newest_end{};  ///< the stored position of the target's newest backup, if known
  /// The plan may be inexact. Then it can lack records that a plan for the same point once had.
  bool may_have_gaps = false;
};

/// What to do if the plan is not the restored one, or may not be.
inline constexpr std::string_view k_locate_advice =
    "Give --locate the flags of the restore. Unless they include --backup, select the point that "
    "the restore printed, with --before-position or --catalog";

/// `position` is the reader's next one in the backup's cluster. The result is that of the first
/// record or event in `cluster` that it has not seen. `plan` and `options` are those of the
/// restore. Changes nothing, and blocks. not_found: the cluster has none of the plan's streams;
/// unavailable: their restore is not finished; invalid_argument: the position is older than the
/// backup's cluster, or a stream that the reader has seen was not restored from this plan.
result<located> locate(const cluster_access& cluster, const run_source& from,
                       const restore_plan& plan, const restore_options& options,
                       shown_position position, pacer& pace, const locate_hints& hints = {});

}  // namespace cairn::backup
