// What a stream_store and the rest of the node tell each other. Most of the node includes this
// instead of stream_store.hpp, and so is not compiled again when the store changes.
#pragma once

#include "actors/raft/types.hpp"
#include "actors/streams/history_config.hpp"
#include "storage/base/ids.hpp"

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace cairn::actors {

/// The segments that begin at the positions `first` to `last`. False: there are none.
struct segment_span {
  std::uint64_t first = UINT64_MAX;
  std::uint64_t last = 0;

  void add(std::uint64_t position) {
    first = std::min(first, position);
    last = std::max(last, position);
  }
  explicit operator bool() const { return first <= last; }
};
inline constexpr segment_span k_all_segments{0, UINT64_MAX};

/// For errors about damage that no other member can repair.
inline constexpr std::string_view k_accept_loss_advice =
    "To see what is lost and go on without it, run 'cairnd accept-loss' on the stopped node";

/// The log may drop entries that lie below both limits.
struct trim_log {
  record_offset begin;
  log_index first_kept;
  log_index seal_through{};  ///< first seal the segment with this entry, so that it can be dropped

  bool operator==(const trim_log&) const = default;
};

/// The leader no longer has the entries that this node needs, and offers a checkpoint instead.
struct copy_wanted {
  raft::node_id from;
  log_index index;    ///< the checkpoint's last entry
  record_offset end;  ///< the position after it
};

/// Answers the latest copy_wanted.
struct copy_ended {
  log_index index;
  bool done = false;  ///< the streams are durable up to `index`, without the log
};

enum class segment_health : std::uint8_t {
  good,
  repairing,  ///< a good copy is being fetched
  damaged,    ///< no good copy was found; the node keeps trying
};
/// Segments that are not good, by their base index or, if cleaned, by the number of their file.
using damaged_segments = std::map<std::uint64_t, segment_health>;

/// The entry at which a round of erasure began.
struct erased_point {
  log_index index;
  record_offset position;
  unix_ms time_ms = 0;  ///< no later entry is older
};

inline constexpr const char* k_erasure_is_off = "runs without --erase-within-ms";
inline constexpr const char* k_erasure_rests = "waits for its next round";
inline constexpr const char* k_member_is_silent = "does not answer";

/// A member that holds up a round of erasure or compaction.
struct round_wait {
  raft::node_id node;
  std::string reason;  ///< follows the node's name: "does not answer"
  std::string name{};  ///< the node's; the stream_store does not know it
};

struct erasure_status {
  std::uint64_t within_ms = 0;  ///< the deadline in effect; 0: none
  /// No member has a record that was dead when the log reached this position. Never falls.
  record_offset erased_to;
  // The rest goes by entries, because records also expire at entries that take no position.
  log_index lags_at;              ///< an early entry that some member has not passed; 0: none
  std::uint64_t delay_ms = 0;     ///< its age
  std::vector<round_wait> waits;  ///< the members that have not passed the last applied entry
};

struct compaction_status {
  std::uint64_t round = 0;  ///< the last that has begun
  std::uint64_t finished = 0;
  std::uint64_t delay_ms = 0;       ///< how long this node has waited for `finished` to rise
  bool is_overdue = false;          ///< an operator should act
  std::vector<round_wait> waits{};  ///< the members that hold it up
};

struct stream_store_counts {
  std::uint64_t state_bytes = 0;
  std::uint64_t table_bytes = 0;  ///< run files and cleaned segments
  std::uint64_t dead_bytes = 0;   ///< in those and in the log
  std::uint64_t saved_bytes = 0;  ///< by compressing records
  std::uint64_t undo_bytes = 0;   ///< of kept records
  std::uint64_t damaged_files = 0;
  erasure_status erasure;
  compaction_status compaction;
  history_counts history;
  std::string unready;  ///< why this node is not a whole copy; empty: it is
  // Since the start.
  std::uint64_t checkpoints = 0;
  std::uint64_t rewritten_bytes = 0;
  std::uint64_t freed_bytes = 0;
  std::uint64_t copied_bytes = 0;
};

}  // namespace cairn::actors
