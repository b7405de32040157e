// Tells the leader what a write would do for a full disk. Pure.
#pragma once

#include "actors/state/rules/write_step.hpp"

namespace cairn::actors {

[[nodiscard]] room_use room_use_of(const state_tables& state, const proto::command& c);

}  // namespace cairn::actors
