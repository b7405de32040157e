// The command that begins a merge: an undo under a name that another stream, the *holder*, has. In
// one step it deletes the holder as a removal, and opens the copy. From then on, only rows of
// removals have the records, so those rows are held until the copy is finished. Pure. See
// docs/internals/adr/0108-merge.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Adds what the log needs to a request: an event for each of the holder's partitions, and the
/// positions for these and for its open transactions. `state` may be behind.
[[nodiscard]] append_item encode_merge(const state_tables& state, const proto::command& request);

/// Aborts these open transactions. Each takes a position, from that of `at` on.
void abort_all(state_tables& state, std::span<const std::string> ids, write_step at);

/// Can be repeated. Changes nothing if it fails. unavailable: try again.
[[nodiscard]] append_outcome begin_merge(state_tables& state, const proto::op::merge& call,
                                         const write_step& at);

/// Why the stream may not be deleted, trimmed or changed; nothing if it may.
[[nodiscard]] std::optional<append_outcome> refuse_during_merge(const state_tables& state,
                                                                const stream_row& s);

}  // namespace cairn::actors
