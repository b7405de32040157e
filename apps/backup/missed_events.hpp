// Finds the deletions and trims between a reader's position and a restored point. A restore does
// not repeat their events, so the reader must learn of them from the backups. Private to this
// folder.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// What the readers at or after one position miss. All positions are stored ones.
struct missed_events {
  /// By a stream's name in the old cluster: a reader below this position misses something of it.
  using stream_ends = std::map<std::string, std::uint64_t, std::less<>>;

  stream_ends deleted{};
  stream_ends trimmed{};            ///< or expired; also earlier, if the target does not show when
  std::uint64_t unknown_below = 0;  ///< the target may not show all deletions below this position
};

/// The streams of `ends` that concern a reader with this next position and this prefix.
[[nodiscard]] name_set missed_by(const missed_events::stream_ends& ends, std::uint64_t position,
                                 std::string_view prefix);

/// `position` is the lowest next position of the readers, and no entry from there on is older
/// than `from_ms`. Reads earlier backups if the plan's own lacks events. Blocks, and changes
/// nothing. Errors of read_parcels(), except that a damaged or missing backup raises
/// `unknown_below`.
[[nodiscard]] result<missed_events> find_missed_events(target& from, const restore_plan& plan,
                                                       std::uint64_t position, unix_ms from_ms,
                                                       pacer& pace);

}  // namespace cairn::backup
