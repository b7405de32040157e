// The leader's own entries: time, retention and version, the bucket, and rounds of compaction.
// Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

void apply_control(state_tables& state, const log_control& control);
/// See history_table::apply().
[[nodiscard]] append_outcome apply_history(state_tables& state, std::string_view body,
                                           const write_step& at);
/// See compaction_table::apply().
[[nodiscard]] append_outcome apply_compaction(state_tables& state, std::string_view body);

}  // namespace cairn::actors
