#pragma once
// Keeps a copy of the only voter from leading beside its original. Any other node needs votes, and
// the members that it asks for them detect a copy. The only voter needs none, and its standbys may
// be unreachable. So it probes its own stored address (docs/internals/adr/0104-one-history.md).

#include "actors/raft/core.hpp"
#include "apps/cairnd/end_signal.hpp"
#include "apps/peer/peer_hub.hpp"
#include "storage/base/retirement.hpp"

namespace cairn::apps {

/// Begins `retirement` if `self` is the only voter, has other members, and already runs at its
/// stored address. Blocks the main thread until that is known. Call it before Raft starts, because
/// a leader stores its new address. False: `end` came first, and the node must not start Raft.
[[nodiscard]] bool check_for_original(raft::node_id self, const raft::boot_state& boot,
                                      node_peer_hub& hub, const shared_retirement& retirement,
                                      end_signal& end);

}  // namespace cairn::apps
