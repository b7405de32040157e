// Finds streams that had a name after a deletion, and have no removal row: they have expired, or
// their own deletion is final. The log keeps their events as long as it keeps the earlier deletion.
#pragma once

#include "apps/backup/archive.hpp"

#include <set>

namespace cairn::backup {

/// The part of the log between the deletion of a stream and the creation of its name's holder.
struct name_history {
  std::string name;
  std::uint64_t position = 0;      ///< of the deletion
  unix_ms time_ms = 0;             ///< likewise
  std::uint64_t holder = 0;        ///< its id
  std::uint64_t end = 0;           ///< any position after the holder's creation
  std::set<std::uint64_t> kept{};  ///< the ids of the deleted streams that removals still have
  bool has_lost_packs = false;     ///< only then can one of those events be missing

  enum class finding : std::uint8_t { none, lost_stream, lost_events };

  /// Blocks while it reads the log, up to the holder's first record at most. Errors of the cluster.
  [[nodiscard]] result<finding> search(const cluster_access& cluster) const;
};

}  // namespace cairn::backup
