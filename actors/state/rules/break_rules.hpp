// The command with which a recovery or a restore makes a break. Pure. See
// docs/internals/adr/0107-breaks.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Why the step may not be applied: unavailable, invalid_argument, or already_exists if it is of a
/// restore, and the cluster is in use.
[[nodiscard]] status check_jump(const state_tables& state, const proto::op::jump& step);
/// Changes nothing if it fails.
[[nodiscard]] append_outcome apply_jump(state_tables& state, const proto::op::jump& step,
                                        const write_step& at);

}  // namespace cairn::actors
