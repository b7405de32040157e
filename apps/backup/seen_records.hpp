// Checks that a cluster has exactly the records that a reader has seen, according to a backup. If
// it has, the reader can go on after them, whichever backup was restored. Private to this folder.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// A stream of the plan, of which the reader has passed the offsets below `end`.
struct seen_stream {
  std::uint64_t end = 0;
  std::string name{};  ///< in the cluster
  // Of its copy there.
  std::uint64_t copy_id = 0;  ///< 0: there is none
  std::uint64_t lowest = 0;
  bool is_compacted = false;
};
/// By id in the plan.
using seen_streams = std::map<std::uint64_t, seen_stream>;

/// What to do if the plan is not the restored one, or may not be.
inline constexpr std::string_view k_locate_advice =
    "Repeat the flags of the restore, and name the point that it printed: with --catalog for a "
    "history, with --before-position in place of --time, or else with --backup";

/// The invalid_argument for a stream that differs.
[[nodiscard]] error not_restored_from_plan(std::string_view stream);

/// Reads the plan's records, and the cluster's below the position `end`. Blocks, and changes
/// nothing. Returns the streams that cannot be compared in full, because a trim, an expiry, a
/// compaction or a deletion may have removed records. invalid_argument: a stream differs; errors of
/// both sources.
[[nodiscard]] result<name_set> compare_seen(const cluster_access& cluster, const run_source& from,
                                            const restore_plan& plan,
                                            const restore_options& options,
                                            const seen_streams& seen, std::uint64_t end,
                                            pacer& pace);

}  // namespace cairn::backup
