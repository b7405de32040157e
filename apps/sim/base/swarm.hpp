#pragma once
// The parameters of a run, all drawn from the seed (swarm testing). Many runs with a few kinds of
// fault each find more bugs than runs with all faults at once.

#include "apps/sim/base/network.hpp"
#include "proto/cluster_version.hpp"
#include "storage/sim/sim_random.hpp"

#include <cstdint>
#include <string>

namespace cairn::sim {

/// What goes wrong with the bucket, so that it needs an operator.
enum class bucket_mishap : std::uint8_t {
  none,
  packs_put_back,  ///< any pack may get lost
  packs_given_up,  ///< likewise
  own_bucket,      ///< the first machine has another target until the faults stop
  started_copy,    ///< copies of a data directory run beside the cluster, one after the other
  recovery,        ///< see recovery_drill.hpp
};

/// Intervals are mean times between events, in virtual milliseconds; 0: never.
struct swarm {
  std::uint64_t nodes = 3;          ///< machines
  std::uint64_t voters = 3;         ///< this many machines start as voters
  std::uint64_t fault_ms = 20'000;  ///< how long faults are injected

  network_config net;
  std::uint64_t disk_delay_us = 500;  ///< of a write and its sync, at most
  std::uint64_t mailbox_us = 50;      ///< until a node handles a message, at most

  std::uint64_t power_cut_ms = 0;  ///< unsynced writes may be lost, torn, or reordered
  std::uint64_t kill_ms = 0;       ///< the process dies; the disk keeps all writes
  std::uint64_t all_percent = 0;   ///< of power cuts and kills hit all machines at once
  std::uint64_t down_ms = 2'000;   ///< how long a machine stays down, at most
  std::uint64_t pause_ms = 0;      ///< a process pauses, then resumes
  std::uint64_t partition_ms = 0;
  std::uint64_t isolate_ms = 0;  ///< the leader is cut off, sometimes one way only
  std::uint64_t clog_ms = 0;
  std::uint64_t large_loss_ms = 0;  ///< a machine's large packets are lost, its small ones arrive
  std::uint64_t coup_percent = 0;   ///< of new leaders are cut off at once or soon
  /// Share of new leaders that are cut off at once or at their first commit. All other links are
  /// restored at that moment.
  std::uint64_t relay_percent = 0;

  std::uint64_t sync_error_ms = 0;  ///< a sync or a write fails once
  std::uint64_t disk_full_ms = 0;
  /// The disks of this many machines, fewer than half of the voters, stop growing at some time.
  /// After the faults they get only as much as the live records need.
  std::uint64_t small_disks = 0;
  std::uint64_t failed_copy_percent = 0;  ///< of the portions of copies arrive incomplete
  std::uint64_t disk_hang_ms = 0;         ///< a disk hangs for a few seconds
  std::uint64_t bit_flip_ms = 0;          ///< on the disk of a machine that is down
  std::uint64_t recorder_bytes = 0;  ///< not 0: each core is recorded, and replayed when it stops
  std::uint64_t rot_ms = 0;          ///< a bit flips on a running node; another has a good copy
  std::uint64_t file_rot_ms = 0;     ///< a run table, state file or manifest is damaged or removed
  std::uint64_t clock_jump_ms = 0;
  /// The clocks of this many machines, fewer than half of the voters, are wrong by up to a year or
  /// in 1970, from the start or later. 0: any clock jumps by up to an hour.
  std::uint64_t wrong_clocks = 0;
  bool true_time = true;                 ///< the clocks of a majority are always right
  std::uint64_t clock_skew_percent = 0;  ///< a node's ticks are up to this much too long or short

  std::uint64_t member_ms = 0;
  /// Not 0: only this many machines start as voters, and the others replace them one by one. That
  /// takes the place of `voters` and of the changes of `member_ms`.
  std::uint64_t founders = 0;
  /// The last machines join as standbys. They are not among `voters` or `founders`. Without
  /// `founders`, `member_ms` must be 0.
  std::uint64_t standbys = 0;
  std::uint64_t distance_ms = 0;  ///< between them and the others, each way
  std::uint64_t transfer_ms = 0;
  std::uint64_t trim_ms = 0;       ///< retention is checked
  std::uint64_t retention_ms = 0;  ///< older records expire; 0: retention by size

  std::uint64_t cap_segments = 3;         ///< the limit of retention by size
  std::uint64_t compress_ms = 0;          ///< older records are compressed; 0: none
  std::uint64_t erase_ms = 0;             ///< the deadline for dead records; 0: none
  std::uint64_t upload_ms = 0;            ///< older records go to a bucket; 0: there is none
  std::uint64_t cache_bytes = 0;          ///< for that bucket
  std::uint64_t outage_ms = 0;            ///< the bucket is down for a few seconds
  std::uint64_t bucket_fault_one_in = 0;  ///< of its requests go wrong in each way; 0: none
  bool late_changes = false;              ///< one way is that a failed request takes effect later
  bucket_mishap mishap = bucket_mishap::none;

  std::uint64_t segment_ms = 0;  ///< a segment takes writes at most this long; 0: no limit
  std::uint64_t flag_ms = 0;     ///< a node restarts with other flags, or cluster settings are set
  std::uint64_t upgrade_at_ms = 0;  ///< nodes that start before this time have `old_version`
  std::uint32_t old_version = proto::k_cluster_version_history;

  std::uint64_t streams = 1;
  std::uint64_t lasting_streams = 1;  ///< this many streams are never deleted
  std::uint64_t whole_streams = 0;    ///< this many of those are never trimmed either
  std::uint64_t manage_ms = 0;        ///< a stream is created, configured, trimmed or deleted
  std::uint64_t durable_ms = 0;       ///< a command of the Durable Streams protocol

  std::uint64_t clients = 4;
  std::uint64_t think_ms = 100;  ///< between two calls of a client, at most
  std::uint64_t client_timeout_ms = 3'000;
  std::uint64_t batch_records_max = 4;
  std::uint64_t record_bytes_max = 200;
  std::uint64_t large_one_in = 0;           ///< records that fill a run; 0: none
  std::uint64_t conditional_percent = 10;   ///< of appends
  std::uint64_t identity_percent = 0;       ///< of appends have a key or a producer's number
  std::uint64_t give_up_percent = 10;       ///< of these are not retried after a lost response
  std::uint64_t read_percent = 40;          ///< of calls
  std::uint64_t linearizable_percent = 50;  ///< of reads
  std::uint64_t leader_percent = 50;        ///< of calls go to the leader, others anywhere

  std::uint64_t workers = 0;        ///< 0: there are no subscriptions
  std::uint64_t subscriptions = 1;  ///< at most
  std::uint64_t subscribe_ms = 0;   ///< a subscription or a cursor on the log is managed
  std::uint64_t work_ms = 200;      ///< between two pulls of a worker, at most
  std::uint64_t poison_one_in = 0;  ///< one of this many records always fails; 0: none

  std::uint64_t topic_ms = 0;       ///< a topic is created, grown or deleted; 0: no Kafka clients
  std::uint64_t without_kafka = 0;  ///< this many machines have no Kafka port
  std::uint64_t batch_producers = 0;
  std::uint64_t kafka_think_ms = 500;  ///< between two turns of a producer, at most
  std::uint64_t group_members = 0;
  std::uint64_t cooperative_members = 0;  ///< this many of them form a group of their own
  std::uint64_t session_ms = 3000;        ///< also the rebalance timeout
  std::uint64_t stall_one_in =
      30;  ///< a member stalls at one of this many steps, and dies as often

  std::uint64_t keyed_ms = 0;            ///< a write with keys; 0: there are no keyed_clients
  std::uint64_t keys = 8;                ///< in each stream, at most
  std::uint64_t key_table_bytes = 4096;  ///< for a round of compaction
  std::uint64_t transactors = 0;

  std::uint64_t backup_ms = 0;     ///< a backup is taken and restored
  std::uint64_t undo_ms = 0;       ///< the cluster setting
  std::uint64_t regret_ms = 2000;  ///< with it: a removal is undone; never 0

  std::uint64_t access_ms = 0;  ///< rules are changed, or a token is issued or revoked
  std::uint64_t quota_ms = 0;   ///< a quota is set or removed

  bool small_windows = false;      ///< messages and windows of a few entries
  std::uint64_t append_bytes = 0;  ///< limit per message, with small_windows
  std::uint64_t segment_bytes = 16 * 1024;

  /// `nodes`: 3 to 7, or 0: drawn from the seed.
  [[nodiscard]] static swarm draw(testing::sim_random& random, std::uint64_t nodes);
  /// The parameters in a few lines, without the faults that are off.
  [[nodiscard]] std::string text() const;
};

}  // namespace cairn::sim
