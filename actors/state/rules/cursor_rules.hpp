// Moves and removes cursors, and keeps Kafka's groups and the journal in step. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

[[nodiscard]] append_outcome beyond_end(const stream_row& s, std::uint64_t offset);
/// Why `who` may not add a cursor to the stream; nothing if it may.
[[nodiscard]] std::optional<append_outcome> refuse_cursor(const state_tables& state,
                                                          const stream_row& s, subject_id who);
/// expected_offset_missed, invalid_argument, limit_reached, overloaded: nothing has changed.
[[nodiscard]] append_outcome set_cursor(state_tables& state, const stream_row& s,
                                        const proto::op::set_cursor& to,
                                        std::optional<record_offset> expected,
                                        const write_step& at);
/// not_found.
[[nodiscard]] append_outcome remove_cursor(state_tables& state, const stream_row& s,
                                           std::string_view name);

}  // namespace cairn::actors
