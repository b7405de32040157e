#pragma once
// Raft messages <-> peer envelopes (cairn.v1.RaftBatch).
//
// Raft tolerates lost, duplicated and reordered messages, so an encoder may spread messages over
// envelopes and lanes.

#include "actors/raft/messages.hpp"
#include "actors/wire/envelope_parts.hpp"

#include <span>
#include <vector>

namespace cairn::wire {

/// Appends and snapshots use the bulk lane; all other messages use control. An empty append checks
/// whether earlier ones arrived, so it must not overtake them. Otherwise a slow link would look
/// lossy and get everything twice.
[[nodiscard]] peer_lane lane_of(const raft::message& m);

/// Encodes messages to one node in as few envelopes as limits and lanes allow; control first.
/// Payloads are copied once, or not at all if there is one. @pre all have the same `from` and `to`,
/// and raft::malformed() accepts them.
[[nodiscard]] std::vector<envelope_parts> encode_raft(std::span<const raft::message> messages);

struct raft_batch {
  raft::node_id from;
  raft::node_id to;
  std::vector<raft::message> messages;  ///< all of them between these two
  std::uint32_t unknown = 0;            ///< skipped messages of unknown kinds
};

/// Payloads do not keep the rest of `body` alive. Each message has passed raft::malformed(). The
/// caller must check that `from` is the envelope's sender and `to` is this node. invalid_argument:
/// not a RaftBatch, over a limit, or a field out of range; the detail names it.
[[nodiscard]] result<raft_batch> decode_raft(const shared_bytes& head, const shared_bytes& body);

}  // namespace cairn::wire
