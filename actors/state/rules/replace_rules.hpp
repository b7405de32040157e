// Clears a new cluster for `cairn restore --replace`, and keeps it clear until the backup's streams
// exist. Kafka clients create a topic just by asking for it, so a new cluster soon has empty
// streams with the backup's names and ids. Pure. See
// docs/internals/adr/0106-replacing-a-cluster.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Removes all streams except 'default' and the system's, with their cursors and committed offsets.
/// Nothing refers to their ids afterwards. @pre none has had a record, and `at` is a jump.
void remove_unused_streams(state_tables& state, const write_step& at);

/// unavailable, if the command would create an empty stream or partition while
/// break_table::holds_names(). An append may still create one, so that a cluster whose restore was
/// abandoned can be used.
[[nodiscard]] std::optional<append_outcome> refuse_empty_stream(const state_tables& state,
                                                                const proto::command& c);

}  // namespace cairn::actors
