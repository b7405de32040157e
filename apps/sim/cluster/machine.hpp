#pragma once
// One simulated machine: a persistent disk and a process that can crash and restart.

#include "actors/history/history_keeper.hpp"
#include "actors/reads/read_scheduler.hpp"
#include "actors/replica/log_repair.hpp"
#include "actors/replica/log_store.hpp"
#include "actors/replica/replica.hpp"
#include "actors/streams/stream_store.hpp"
#include "apps/sim/cluster/consumer_port.hpp"
#include "apps/sim/cluster/write_gate.hpp"
#include "apps/sim/model/durable_log.hpp"
#include "apps/sim/workloads/kafka/kafka_port.hpp"
#include "storage/sim/sim_env.hpp"
#include "storage/sim/sim_random.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::sim {

inline const std::string k_log_directory = "/data/log";
/// The wall clock's time at the start of a run.
inline constexpr unix_ms k_epoch_ms = 1'700'000'000'000;

/// A flipped bit in a committed entry on a disk.
struct rotten_bit {
  log_index entry;
  std::string path;
  std::uint64_t position = 0;
  unsigned bit = 0;
};

/// How long a node has kept dead records in its log, not counting pauses.
struct dead_watch {
  std::uint64_t seen_ns = 0;
  std::uint64_t many_ns = 0;   ///< far too many of them
  std::uint64_t front_ns = 0;  ///< a whole segment of them, at `front`
  std::uint64_t front = 0;     ///< the position where the log's tables start
};

/// What a node's live records were last measured for.
struct cap_watch {
  std::uint64_t end = 0;
  std::uint64_t cap_bytes = 0;
  std::weak_ptr<const actors::run_tables> tables{};
};

struct machine {
  struct generator final : raft::random_source {
    explicit generator(std::uint64_t seed) : random(seed) {}
    std::uint64_t next() override { return random.next(); }
    testing::sim_random random;
  };

  machine(std::uint64_t seed, raft::node_id number)
      : node(number), disk(seed), durable(disk, k_log_directory), random(~seed) {}

  [[nodiscard]] bool up() const { return replica != nullptr; }

  const raft::node_id node;

  // Survives a power cut.
  testing::sim_env disk;
  durable_log durable;
  raft::hard_state durable_state;
  log_index sure_to;            // the next start must find all entries up to here
  log_index durable_start;      // of the last snapshot installed, or of the log when it was opened
  bool flipped = false;         // a bit on the disk was flipped
  bool ruined = false;          // that bit keeps the node from starting
  std::vector<rotten_bit> rot;  // not repaired yet
  std::optional<std::uint64_t> capacity_bytes;  // of a small disk
  bool got_room = false;                        // see world::fit_small_disks()
  std::uint64_t crowded_below = 0;  // the cap may remove segments that start below this position
  bool rotten_tables = false;       // a run table was damaged at some time
  bool is_away = false;             // it does not start
  generator random;
  // In the committed configurations.
  bool has_joined = false;
  bool is_removed = false;

  // Lost when the process ends.
  std::uint64_t life = 0;  // counts starts and stops; events of an earlier life are dropped
  std::unique_ptr<actors::log_store> store;
  std::shared_ptr<actors::flight_recorder> recorder;  // usually null
  std::unique_ptr<actors::replica> replica;
  std::unique_ptr<write_gate> gate;
  std::unique_ptr<actors::stream_store> streams;
  std::uint64_t streams_alarm = 0;                 // number of the latest alarm; others are ignored
  std::unique_ptr<actors::history_keeper> keeper;  // null in runs without a bucket
  std::uint64_t keeper_alarm = 0;                  // like streams_alarm
  bool keeper_waits = false;                       // for the outcome of a command
  dead_watch dead;
  cap_watch cap;
  std::unique_ptr<actors::log_repair> repair;  // null in runs without rot
  std::unique_ptr<actors::read_scheduler> reads;
  std::unique_ptr<consumer_port> consumers;  // null in runs in which nobody uses it
  std::unique_ptr<kafka_port> kafka;         // null in runs without Kafka clients
  std::uint64_t read_alarm_ns = UINT64_MAX;  // the earliest that is set
  actors::log_observer read_observer;
  raft::core_status status;  // after the last drive
  bool drive_due = false;
  std::optional<std::uint64_t> take_at_ns;  ///< as the replica last asked
  term_id relay_term;  // as leader of this term, it is cut off at its first commit
  bool paused = false;
  std::vector<bool> links;  // as the process knows them, by machine
  std::vector<std::function<void()>> while_paused;
  std::uint64_t disk_free_ns = 0;  // when the log's thread finishes its queued work
  std::shared_ptr<const raft::persist_batch> writing;
  // Failed on a full disk; will be retried. Its first steps may be on the disk.
  std::shared_ptr<const raft::persist_batch> unfinished;

  // Clock.
  std::uint64_t tick_ns = 50'000'000;
  unix_ms wall_offset_ms = 0;
};

}  // namespace cairn::sim
