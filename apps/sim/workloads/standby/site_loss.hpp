// What if all machines but one were lost now? The rule: a recovery is refused, or it gives the
// state that the cluster had at the survivor's last entry, with the open transactions aborted.
// If it does not doubt a standby's last entry, that entry must be committed.
#pragma once

#include "apps/sim/model/model.hpp"
#include "storage/files/env.hpp"

namespace cairn::sim {

/// Does to `disk` what `cairnd recover` and the next start do. `committed` has all entries that
/// `records` has applied. False: its last entry is not among them, so there is nothing to compare.
/// unavailable: the recovery is refused. Every other error breaks the rule.
[[nodiscard]] result<bool> try_recovery(storage::env& disk, raft::node_id survivor,
                                        std::span<const raft::entry> committed,
                                        const model& records);

}  // namespace cairn::sim
