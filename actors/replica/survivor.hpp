// Finds out whether a stopped replica has all that a new cluster needs.
#pragma once

#include "actors/replica/log_store.hpp"

#include <map>

namespace cairn::actors {

struct survivor {
  raft::boot_state boot{};
  std::size_t unconfirmed_count = 0;   ///< entries that are not known to be committed
  record_offset stable_before_tail{};  ///< `stable` without those entries
  record_offset stable{};              ///< the position of the first open record, or the end
  bool half_filled = false;            ///< it was catching up, and may have holes
  std::map<std::string, std::uint64_t> holes{};  ///< see find_holes(); empty if a table is damaged
};

/// Loads everything that the next start needs, because no other node can repair this one after a
/// recovery. Applies the whole log, in memory only. Errors: unavailable (it has no usable log yet),
/// and those of log_store::load_streams(). @pre the store was just opened.
[[nodiscard]] result<survivor> examine_survivor(log_store& store);

/// True if the node is a standby whose whole log is committed, even beyond its stored commit index.
/// Below cluster version 19, a leader may have sent it uncommitted entries. Pure.
[[nodiscard]] bool got_only_committed(const raft::boot_state& boot, raft::node_id self);

/// A stopped node's *tail* is the entries that it does not know to be committed. True if another
/// leader may have committed others in their place. Pure. See docs/internals/adr/0107-breaks.md.
[[nodiscard]] bool has_doubtful_tail(const raft::boot_state& boot, raft::node_id self);

}  // namespace cairn::actors
