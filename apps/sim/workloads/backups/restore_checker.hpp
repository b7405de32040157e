// One rule for every restore: the result is the state that the cluster had at one position, with
// the transactions aborted that were open there, or the restore has said what it lacks.
#pragma once

#include "actors/replica/log_store.hpp"
#include "apps/sim/workloads/backups/cluster_past.hpp"

namespace cairn::sim {

/// What a restore has promised, and what it has warned of. The sets have names of streams.
struct restore_claim {
  std::uint64_t position = 0;
  /// By --before-position. An append may be there whole if all its records are before it.
  std::optional<std::uint64_t> asked{};
  /// It has no cursors, and its streams may have been created, trimmed or deleted later. It may be
  /// of any later position before the next record.
  bool of_history = false;
  bool limits_cursors = false;  ///< one that was beyond its stream's end may be at the end
  std::map<std::string, std::uint64_t> ids{};  ///< of the restored streams, in the old cluster
  bool may_lack_streams = false;
  bool has_inexact_cursors = false;
  std::set<std::string> doubtful{};     ///< they may have any of the records that were written
  std::set<std::string> maybe_empty{};  ///< they are left out
  std::set<std::string> compacted{};    ///< they may lack records that were replaced later
  std::set<std::string> expiring{};     ///< they may lack their oldest records
};

/// Returns how the restored node breaks the rule; empty: it does not.
[[nodiscard]] std::string check_restored(const actors::log_store& node, const restore_claim& claim,
                                         const cluster_past& past);

}  // namespace cairn::sim
