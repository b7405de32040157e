#pragma once
// Control entries: decisions about the log itself, in the log. Every replica carries one out once
// it is committed. docs/formats/segment.md has the layout.

#include "actors/raft/types.hpp"
#include "storage/base/ids.hpp"

#include <optional>

namespace cairn::actors {

/// A committed entry at `index` that says that the log begins at `begin`.
struct trim_decision {
  log_index index;
  term_id term;
  record_offset begin;
};

/// Encodes a new start of the log. Earlier records expire on all replicas.
[[nodiscard]] shared_bytes encode_trim(record_offset begin);
/// Nothing if `e` is not such an entry.
[[nodiscard]] std::optional<trim_decision> decode_trim(const raft::entry& e);

}  // namespace cairn::actors
