// Finds the deletions and trims between a reader's position and a restored point. A restore does
// not repeat their events, so the reader must learn of them from the backups. Private to this
// folder.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// With the names that the streams had in the old cluster.
struct missed_events {
  name_set deleted;
  name_set trimmed;         ///< or expired; also earlier, if the target does not show when
  bool is_complete = true;  ///< false: the target may not show all deletions
};

/// `position` is the reader's next one, as stored, and no entry from there on is older than
/// `from_ms`. Reads earlier backups if the plan's own lacks events. Blocks, and changes nothing.
/// Errors of read_parcels(), except that a damaged or missing backup makes the result incomplete.
[[nodiscard]] result<missed_events> find_missed_events(target& from, const restore_plan& plan,
                                                       std::uint64_t position, unix_ms from_ms,
                                                       pacer& pace);

}  // namespace cairn::backup
