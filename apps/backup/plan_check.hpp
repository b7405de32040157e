// Checks that a cluster was restored from a given plan. Only --replace stores what it has restored,
// so this compares the end of each stream. If one restore has made all streams, each record that
// matches also shows that the restored point was after it. Private to this folder.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// What a cluster has made of a plan's streams.
struct plan_copies {
  std::unordered_map<std::uint64_t, std::uint64_t> saved_ids;  ///< by id in the cluster
  /// The ids of the plan's streams that the cluster lacks, by the names that they would have there.
  std::unordered_map<std::string, std::uint64_t> absent;
  std::uint64_t end = 0;  ///< of the cluster's log
};

struct plan_findings {
  /// The cluster has removed the plan's newest record, or has never had it.
  bool is_unconfirmed = false;
  /// The plan's names of absent streams with records, whose deletion the cluster does not show.
  name_set vanished{};
};

/// The invalid_argument for a stream that shows another plan.
[[nodiscard]] error not_restored_from_plan(std::string_view stream);

/// Reads the plan's records and the cluster's, and blocks. Changes nothing. invalid_argument: a
/// record differs, or an absent stream is newer than all that was found; errors of both sources.
[[nodiscard]] result<plan_findings> check_plan(const cluster_access& cluster,
                                               const run_source& from, const restore_plan& plan,
                                               const restore_options& options, plan_copies copies,
                                               pacer& pace);

}  // namespace cairn::backup
