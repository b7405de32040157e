// Checks the conditions of a command: `expected` and `only_if`. Changes nothing. They are checked
// whatever rules() says, because that may rise only after the first such command.
#pragma once

#include "actors/state/rules/state_tables.hpp"

namespace cairn::actors {

/// expected_offset_missed, if a condition of an append does not hold. Null: its stream is missing.
[[nodiscard]] std::optional<append_outcome> missed_on_stream(const state_tables& state,
                                                             const stream_row* s,
                                                             const proto::command& c);

/// The same for any other command. Nothing if it needs a stream that is missing: it gets not_found.
[[nodiscard]] std::optional<append_outcome> missed_condition(const state_tables& state,
                                                             const proto::command& c);

}  // namespace cairn::actors
