// The rules for identities that were migrated from the first release. Pure. See
// docs/internals/formats/first_release.md.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

/// Call it after each migrated append.
void forget_like_first_release(identity_table& identities);
/// The receipt of a write that was `judged` to reuse a key only because it was migrated.
[[nodiscard]] std::optional<append_outcome> first_release_receipt(
    const state_tables& state, std::span<const proto::command> write, const append_outcome& judged);

}  // namespace cairn::actors
