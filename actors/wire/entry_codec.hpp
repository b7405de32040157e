#pragma once
// Log entries <-> cairn.v1.RaftEntry. Only for the sources of this folder.

#include "actors/raft/types.hpp"
#include "actors/wire/envelope_parts.hpp"
#include "proto/cairn/v1/peer.pb.h"

namespace cairn::wire {

/// Encodes everything but the payload, which goes into the body.
void put_entry(v1::RaftEntry* to, const raft::entry& e);

/// invalid_argument: a field is out of range, or the body is too short; the detail names it.
[[nodiscard]] result<raft::entry> decode_entry(const v1::RaftEntry& from, body_reader& body);

}  // namespace cairn::wire
