// Makes readers wait while an unfinished restore may still bring back their saved offsets.
//
// A restore writes records first, and subscriptions and cursors last. Say that a worker had
// finished 300 jobs at the time of the backup, and starts in between. If it could create its
// subscription, it would run those jobs again. So it gets `unavailable`, which clients retry.
//
// Only requests are refused; applying does not use these rules. An import from Kafka restores no
// subscriptions, and an undo keeps those that exist, so neither counts as a restore here.
// All functions are pure.
#pragma once

#include "actors/state/stream_state.hpp"
#include "storage/base/consumer_queries.hpp"

namespace cairn::actors {

/// unavailable: a restore may still set the cursors of this stream, which need not exist yet.
[[nodiscard]] status check_cursors_restored(const stream_state& state, std::string_view stream);

/// True while a restore, an undo or a merge fills the stream. Only their last step says which
/// tombstones the source had purged, so until then any gap may stand for one.
[[nodiscard]] bool awaits_purged_offset(const stream_state& state, const stream_row& s);

/// unavailable: the command would create a subscription or a cursor on the log that selects a
/// stream of an unfinished restore.
[[nodiscard]] status check_new_consumer(const stream_state& state, const v1::ConsumerCommand& c);

/// The error for a subscription or a cursor on the log that was not found: `missing`, or
/// unavailable during a restore. Only the backup has their names, so any restored stream counts
/// that the caller may read. `readable` tells which those are; null means all.
[[nodiscard]] error missing_or_awaited(const stream_state& state, error missing,
                                       const consumer_page::filter* readable);

}  // namespace cairn::actors
