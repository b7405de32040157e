// The machines of a cluster, their network, and the flags of its nodes.
#pragma once

#include "apps/sim/base/swarm.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option nodes{"nodes", 3, 1};
inline constexpr option voters{"voters", 3, 1};  ///< the first nodes start as voters
/// The last nodes have the flag of a standby. They are not among the voters.
inline constexpr option standbys{"standbys"};
inline constexpr option fault_ms{"fault_ms", 20'000, 1};  ///< how long faults are injected

inline constexpr option delay_min_us{"delay_min_us", 100};
inline constexpr option delay_jitter_us{"delay_jitter_us", 500};
inline constexpr option loss_percent{"loss_percent"};
inline constexpr option duplicate_percent{"duplicate_percent"};  ///< of Raft messages
inline constexpr option duplicate_delay_ms{"duplicate_delay_ms", 500};

inline constexpr option disk_kib_per_s{"disk_kib_per_s"};  ///< of writes to the log; 0: no limit
inline constexpr option link_kib_per_s{"link_kib_per_s"};  ///< of each link; 0: no limit

// These are upper limits.
inline constexpr option disk_delay_us{"disk_delay_us", 500};  ///< of a write and its sync
inline constexpr option mailbox_us{"mailbox_us", 50};         ///< until a node handles a message
inline constexpr option down_ms{"down_ms", 2000};             ///< until a node starts again
inline constexpr option client_timeout_ms{"client_timeout_ms", 3000, 1};
/// The largest error of a node's tick length.
inline constexpr option clock_skew_percent{"clock_skew_percent"};

inline constexpr option small_windows{"small_windows"};  ///< 1: Raft's windows hold a few entries
/// The limit of an append message, with small_windows.
inline constexpr option append_bytes{"append_bytes", 600, 1};
inline constexpr option segment_bytes{"segment_bytes", 16 * 1024, 4096};
inline constexpr option segment_ms{"segment_ms"};  ///< a segment takes writes at most so long
inline constexpr option key_table_bytes{"key_table_bytes", 4096, 256};  ///< of compaction
/// Not 0: each core is recorded, and replayed when its node stops.
inline constexpr option recorder_bytes{"recorder_bytes"};

inline constexpr option retention_ms{"retention_ms"};
inline constexpr option cap_segments{"cap_segments"};  ///< retention by size
inline constexpr option compress_ms{"compress_ms"};    ///< older records are compressed
inline constexpr option erase_ms{"erase_ms"};          ///< the deadline for dead records
inline constexpr option undo_ms{"undo_ms"};
inline constexpr option upload_ms{"upload_ms"};  ///< older records go to a bucket; 0: there is none
inline constexpr option cache_bytes{"cache_bytes"};  ///< for that bucket
inline constexpr option settle_ms{"settle_ms"};      ///< likewise; see pack_ages

}  // namespace opt

/// Sets all these options. `nodes`: 3 to 7, or 0: it draws that too.
void draw_cluster(swarm& s, dice& d, std::uint64_t nodes);

}  // namespace cairn::sim
