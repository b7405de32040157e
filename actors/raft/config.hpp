#pragma once
// The core's settings. Time is counted in ticks, and the driver chooses their length.

#include "actors/raft/types.hpp"
#include "storage/base/units.hpp"

#include <cstdint>

namespace cairn::raft {

struct core_config {
  node_id self;

  /// A follower that has heard from no leader for [election_ticks, 2 * election_ticks) asks for
  /// votes. A leader that has not heard from a quorum for election_ticks steps down. Must be
  /// several times heartbeat_ticks.
  std::uint32_t election_ticks = 10;
  std::uint32_t heartbeat_ticks = 2;
  /// A write that takes this many ticks counts as a hung disk: a leader steps down, and the node
  /// does not campaign. A leader allows more for an entry above 4 MiB, in proportion.
  std::uint32_t disk_stall_ticks = 40;
  /// A leader steps down when appends wait this long for a commit and its data does not reach a
  /// quorum.
  std::uint32_t commit_stall_ticks = 80;
  /// An unanswered snapshot is requested again after this many ticks.
  std::uint32_t snapshot_retry_ticks = 100;

  /// Largest payload of one entry.
  std::uint64_t entry_bytes_max = 64 * k_mib_bytes;
  /// Size limit for the entries of one append message. A single entry may exceed it.
  std::uint64_t append_bytes_max = k_mib_bytes;
  /// Entries sent to one follower and not yet acknowledged by it. One message may exceed it.
  std::uint64_t peer_window_bytes = 4 * k_mib_bytes;
  /// Limit for proposed but uncommitted bytes; further proposals are refused. One proposal always
  /// fits.
  std::uint64_t uncommitted_bytes_max = 64 * k_mib_bytes;
  /// A follower drops appends while this much waits for its disk; the leader sends them again.
  std::uint64_t unpersisted_bytes_max = 64 * k_mib_bytes;
  /// Entries kept in memory for slow followers. Entries that are not durable stay in any case, and
  /// are bounded by the two limits above.
  std::uint64_t window_bytes_max = 16 * k_mib_bytes;
  /// Limit for reads that wait for a heartbeat round; further reads are refused.
  std::uint32_t pending_reads_max = 4096;
  /// A learner can become a voter only if it lags by at most this many entries.
  std::uint64_t promote_lag_entries_max = 1024;
};

}  // namespace cairn::raft
