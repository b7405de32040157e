// The rules of the Durable Streams protocol. Pure. See docs/internals/adr/0042-durable-streams.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// not_found, or stream_deleted while forks hold the name.
[[nodiscard]] append_outcome missing_durable(const state_tables& state, std::string_view name);
/// The outcome of a write that the protocol refuses, or that is a duplicate. `s` may be null.
[[nodiscard]] std::optional<append_outcome> judge_durable(const state_tables& state,
                                                          const stream_row* s,
                                                          const proto::command& c);
/// Creates, appends or closes. @pre find_targets() has run.
[[nodiscard]] append_outcome write_durable(state_tables& state, const write_step& at);

}  // namespace cairn::actors
