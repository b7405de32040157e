// The guarantees of Raft, checked against what the simulated disks would keep in a power cut. Each
// function returns the violated guarantee, or an empty string. Those that take a node that is not
// const also bring its durable image up to date.
#pragma once

#include "apps/sim/cluster/node.hpp"

namespace cairn::sim {

[[nodiscard]] inline bool is_elected(const raft::core_status& before,
                                     const raft::core_status& now) {
  return now.as == raft::role::leader &&
         (before.as != raft::role::leader || now.term > before.term);
}

/// Its core has gone from `n.status` to `now`.
[[nodiscard]] std::string check_step(const node& n, const raft::core_status& now);
/// Terms, votes and acknowledged entries must be on the disk before a message reports them.
[[nodiscard]] std::string check_shown(const node& n, const raft::message& message);
/// Storage has reported the batch as durable.
[[nodiscard]] std::string check_persisted(node& n, const raft::persist_batch& batch);
/// Recovery must find every entry that was durable, and every entry that it finds must be durable.
[[nodiscard]] std::string check_recovered(node& n, const raft::boot_state& boot);
/// After a power cut, it would start where it is. @pre it is up, and between two writes.
[[nodiscard]] std::string check_restart(const node& n);

}  // namespace cairn::sim
