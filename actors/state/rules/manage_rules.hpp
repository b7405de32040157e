// The commands that create, change, trim or delete one stream, or move its cursors. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Changes nothing if it fails.
[[nodiscard]] append_outcome manage_stream(state_tables& state, const proto::command& c,
                                           const write_step& at);
/// Likewise.
[[nodiscard]] append_outcome set_defaults(state_tables& state, const proto::command& c);

}  // namespace cairn::actors
