// Below cluster version 19, the log cannot store a refusal. A takeover then estimates where the two
// logs have forked, as release 0.18.0 does. Nothing else uses these estimates.
#pragma once

#include "actors/history/pack_rebuilder.hpp"
#include "actors/history/takeover_proof.hpp"

namespace cairn::actors {

/// Sets what `plan` takes from its sources, which are packs of `other`. `times_differ`: they have a
/// row at the positions of `missing`, but outside its times. Pure.
void limit_without_proof(const own_history& own, const v1::PackRow& missing,
                         const v1::Catalog& other, bool times_differ, rebuild_plan& plan);

}  // namespace cairn::actors
