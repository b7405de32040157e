// One simulated machine: a persistent disk, a clock, and a process that can crash and start again.
// The process runs the real replica and storage. Its drivers stand for the actors around them.
#pragma once

#include "apps/sim/cluster/consumer_port.hpp"
#include "apps/sim/cluster/keeper_driver.hpp"
#include "apps/sim/cluster/observer.hpp"
#include "apps/sim/cluster/repair_driver.hpp"
#include "apps/sim/cluster/replica_driver.hpp"
#include "apps/sim/cluster/upkeep_driver.hpp"
#include "apps/sim/model/durable_log.hpp"
#include "storage/sim/sim_env.hpp"

namespace cairn::sim {

class cluster;

inline constexpr const char* k_log_directory = "/data/log";
/// The wall clock's time at the start of a run.
inline constexpr unix_ms k_epoch_ms = 1'700'000'000'000;

/// A flipped bit in a committed entry on a disk.
struct rotten_bit {
  log_index entry;
  std::string path;
  std::uint64_t position = 0;
  unsigned bit = 0;
};

/// Invariant: all pointers are null while it is down.
class node {
public:
  /// `number` counts from 1.
  node(cluster& of, std::uint64_t number, std::uint64_t seed);
  node(node&&) = delete;

  [[nodiscard]] bool up() const { return replica != nullptr; }
  [[nodiscard]] bool leads() const { return up() && status.as == raft::role::leader; }
  /// A read of a file that is not the log may fail.
  [[nodiscard]] bool has_damaged_files() const {
    return flipped || rotten_tables || rotten_records;
  }
  /// It is small or damaged, so the node's upkeep may never catch up.
  [[nodiscard]] bool has_bad_disk() const { return has_damaged_files() || capacity_bytes; }

  /// Does nothing if it is up, ruined or away.
  void start();
  /// Kills the process or cuts the power. `keep` says which unsynced writes survive. The node
  /// starts again within opt::down_ms.
  void crash(testing::crash_keep keep = testing::crash_keep::all);
  /// The process does nothing until it resumes, and does not know of the pause.
  void pause();
  void resume();

  /// An event of the process. It waits while that is paused, and is dropped if that ends.
  void later(std::uint64_t delay_ns, std::function<void()> what);
  /// Likewise, after the log's earlier jobs and the time that the disk takes.
  void disk_job(std::function<void()> what, std::uint64_t written_bytes = 0);
  /// A random time for one use of the disk.
  [[nodiscard]] std::uint64_t disk_delay_ns() const;
  void set_clocks();

  // Requests of an operator, who does not wait for the answers. They are lost if it is down.
  void send(append_item item);
  void change_members(std::vector<raft::member_change> changes);
  void transfer_leadership(raft::node_id to);

  /// Flips all rotten bits: one call undoes the damage, the next restores it.
  void flip_rot();
  /// Does what the next read of each table would cause. True: none is damaged any more.
  bool mend_tables() const;

  /// As for a start at this moment.
  [[nodiscard]] node_config config() const;
  [[nodiscard]] result<std::unique_ptr<actors::log_store>> open_store(storage::env& on) const;

  void note(std::string_view what, std::uint64_t a = 0, std::uint64_t b = 0,
            std::uint64_t c = 0) const;
  /// Does nothing if `why` is empty.
  void fail(const std::string& why) const;
  /// For the report of a failure.
  [[nodiscard]] std::string describe() const;

  cluster& owner;
  const raft::node_id id;
  const std::uint64_t index;  ///< id - 1

  // The machine.
  testing::sim_env disk;
  std::optional<std::uint64_t> capacity_bytes;  ///< of a small disk
  std::uint64_t disk_free_ns = 0;               ///< when the log's thread has done its jobs
  std::uint64_t tick_ns = 50'000'000;
  unix_ms wall_offset_ms = 0;
  bool is_away = false;  ///< it does not start

  // Its damage.
  bool flipped = false;         ///< a bit was flipped while it was down
  bool ruined = false;          ///< that bit keeps it from starting
  std::vector<rotten_bit> rot;  ///< not repaired yet
  bool rotten_tables = false;   ///< a run table was damaged at some time
  bool rotten_records = false;  ///< the records of one are, until a peer gives them back

  // What would survive a power cut, as raft_checks.hpp has last seen it.
  durable_log durable;
  raft::hard_state durable_state;
  log_index sure_to;        ///< the next start must find all entries up to here
  log_index durable_start;  ///< of the last snapshot installed, or of the log when it was opened

  // In the committed configurations.
  bool has_joined = false;
  bool is_removed = false;

  // The process.
  std::uint64_t life = 0;  ///< counts starts and stops
  bool is_paused = false;
  node_config started_with;
  raft::core_status status;  ///< after the last step; it outlives the process
  std::unique_ptr<actors::log_store> store;
  std::unique_ptr<actors::replica> replica;
  std::unique_ptr<actors::stream_store> streams;
  std::unique_ptr<replica_driver> driver;
  std::unique_ptr<upkeep_driver> upkeep;
  std::unique_ptr<keeper_driver> keeper;  ///< null without a bucket
  std::unique_ptr<repair_driver> repair;  ///< null without node_config::repairs
  std::unique_ptr<replica_port> port;
  std::unique_ptr<read_port> reads;
  std::unique_ptr<consumer_port> consumers;

private:
  struct generator final : raft::random_source {
    explicit generator(std::uint64_t seed) : random(seed) {}
    std::uint64_t next() override { return random.next(); }
    testing::sim_random random;
  };

  void start_failed(const error& why);
  void start_later();
  void start_replica(const raft::boot_state& boot, std::vector<raft::entry> unapplied);
  void check_recording() const;

  generator raft_random_;
  std::vector<std::function<void()>> while_paused_;
};

}  // namespace cairn::sim
