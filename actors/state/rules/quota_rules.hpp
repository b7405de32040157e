// Which writes the leader keeps out of the log because of a quota. Applying never asks. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// quota_exceeded, with the `part` and with a cairn.v1.Quota as the `answer`. Nothing: it may pass.
[[nodiscard]] std::optional<append_outcome> refuse_for_quota(const state_tables& state,
                                                             std::span<const proto::command> write);
/// False: outcome_despite_quota() finds nothing in any state.
[[nodiscard]] bool may_be_retry(std::span<const proto::command> write);
/// The outcome that replaces that refusal, because the append would not be stored under any quota:
/// its receipt, or the error that tells a retry of its original. @pre all earlier writes are
/// applied.
[[nodiscard]] std::optional<append_outcome> outcome_despite_quota(
    const state_tables& state, std::span<const proto::command> write);

}  // namespace cairn::actors
