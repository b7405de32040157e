#pragma once
// Converts a Raft entry to a storage frame. The payload is shared, not copied.

#include "actors/raft/types.hpp"
#include "storage/log/segmented_log.hpp"

namespace cairn::actors {

[[nodiscard]] inline storage::frame_input frame_of(const raft::entry& from) {
  storage::frame_input to;
  to.kind = static_cast<storage::frame_kind>(from.kind);
  to.codec = static_cast<storage::frame_codec>(from.codec);
  to.term = from.term;
  to.index = from.index;
  to.timestamp_ms = from.timestamp_ms;
  to.record_count = from.record_count;
  to.base_offset = from.base_offset;
  if (!from.payload.empty()) to.payload.push_back(from.payload);
  return to;
}

}  // namespace cairn::actors
