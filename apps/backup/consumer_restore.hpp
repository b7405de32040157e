// The part of a restore that brings back subscriptions and cursors on the log. Private to this
// folder. See docs/internals/adr/0060-backups.md.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// What the cluster holds when the streams are filled.
struct filled_cluster {
  const position_map& positions;
  std::uint64_t end_position = 0;
  const name_set& others;  ///< streams with records that are not of this restore
  /// The id in the cluster of a stream of the plan.
  std::function<std::uint64_t(std::uint64_t)> id_of;
};

/// Takes those out of the plan that the restore must not write, and notes them. Blocks. Errors of
/// the cluster, which also refuses if its version has no subscriptions.
status choose_consumers(const cluster_access& cluster, const restore_options& options,
                        restore_plan& plan, consumer_summary& summary);

/// A restore repeats no deletions and trims. This finds those of the plan's saved `cursors` that
/// had not passed them all, and warns `report`, unless that is null. Reads the backups from the
/// lowest cursor on, and blocks. unavailable: `pace` was stopped. An unreadable backup counts as
/// unknown.
status find_cursors_to_locate(target& from, const restore_plan& plan,
                              const std::map<std::string, v1::LogCursorRow>& cursors,
                              copying::copy_report* report, pacer& pace, consumer_summary& summary);

/// Writes the plan's consumers, unless `dry_run`. Can be repeated. Blocks. Errors of the cluster.
status restore_consumers(const cluster_access& cluster, const restore_plan& plan,
                         const filled_cluster& filled, bool dry_run, consumer_summary& summary);

/// The cluster's cursors on the log that select one of `streams`, and its subscriptions that select
/// one of `unplaced`. All have the prefix.
result<consumer_names> consumers_of(const cluster_access& cluster, const std::string& prefix,
                                    const name_set& streams, const name_set& unplaced);

}  // namespace cairn::backup
