#pragma once
// Owns a replica's log on disk: hard state, entries, retention. It executes the storage requests of
// a raft::core. Uses no CAF and no threads, so both the LogActor and the simulator can drive it.
//
// A failed write or sync is never retried, because the state of the disk is unknown. The store is
// fenced permanently and the node must stop.

#include "actors/raft/core.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_observer.hpp"
#include "actors/replica/messages.hpp"
#include "actors/streams/applied_streams.hpp"
#include "actors/streams/stream_messages.hpp"
#include "storage/files/env.hpp"
#include "storage/log/hard_state.hpp"
#include "storage/log/log_reader.hpp"
#include "storage/log/segmented_log.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

class stream_store;

/// Retention limits. 0: unlimited.
struct retention_config {
  std::uint64_t segment_ms = 0;  ///< a segment takes writes at most this long
  std::uint64_t bytes = 0;       ///< of the live records; removes whole segments
  std::uint64_t ms = 0;          ///< age of the newest record of a segment
};

/// See log_clock.hpp.
struct retention_time {
  unix_ms log_ms = 0;        ///< the timestamp for the next entry
  unix_ms settled_ms = 0;    ///< see log_clock::settled(); 0: unknown, so nothing expires
  unix_ms jumped_to_ms = 0;  ///< see log_clock::jumped_to()
};

/// Flags of cluster settings only count towards applied_streams::settings(), which decides.
struct log_store_config {
  std::string name = "default";
  std::string directory;
  storage::log_config log;
  retention_config retention;
  history_config history{};
  std::uint64_t backup_keep = 0;
  std::uint64_t transaction_timeout_max_ms = k_longest_transaction_ms;
  std::uint64_t undo_ms = 0;
  std::uint64_t backup_keep_days = 0;
  std::uint32_t flags_given = 0;  ///< see member_flags
};

[[nodiscard]] member_flags flags_of(const log_store_config& config);

struct stream_boot {
  std::unique_ptr<stream_store> store;
  std::vector<raft::entry> unapplied;  ///< in the log, but not known to be committed
};

/// Owner: one thread at a time; the LogActor's once it runs. Other threads may use only the results
/// of publisher() and reader().
class log_store {
public:
  /// Opens or creates the log and its hard state (`<directory>/hard_state`). Publishes nothing.
  /// Errors: those of segmented_log::open and hard_state_file::open, or corruption if the two are
  /// inconsistent. `env` must outlive the store.
  [[nodiscard]] static result<std::unique_ptr<log_store>> open(
      storage::env& env, log_store_config config, std::shared_ptr<admission_control> admission,
      std::shared_ptr<log_observer> observer, storage::recovery_report& report);

  log_store(const log_store&) = delete;
  log_store& operator=(const log_store&) = delete;

  /// The state to start a core with. Call it only before the first write(). corruption, io_error.
  [[nodiscard]] result<raft::boot_state> boot_state() const;
  /// Loads the newest checkpoint into streams(), and applies the entries after it that are known to
  /// be committed. Call it once, before boot_state(). Errors: corruption if the checkpoint is
  /// damaged and the entries to rebuild it are gone; unsupported; io_error; those of load().
  [[nodiscard]] result<stream_boot> load_streams(std::uint64_t scrub_interval_ns = 0);
  [[nodiscard]] const std::shared_ptr<applied_streams>& streams() const { return streams_; }

  /// True if no configuration is known: a new log, or that of a node which ran alone before there
  /// were groups. Such a replica waits for a leader, or is told to bootstrap().
  [[nodiscard]] bool blank() const;
  /// Starts a new group by durably appending `config`: at index 1, term 1 in an empty log, or after
  /// the entries of a node that ran alone. These count as committed once `config` elects a leader.
  /// A crash leaves the log either blank or bootstrapped. Errors: already_exists (not blank),
  /// invalid_argument (`config` must be valid and have exactly one voter), disk_full (not done),
  /// io_error (fenced).
  [[nodiscard]] status bootstrap(const raft::configuration& config);
  /// Durably appends `config` in a new term, without the consent of the group. The caller must
  /// make sure that the other members never reach this replica again. Then close the store.
  /// The entries `before` are appended first; a crash may leave some of them alone. Errors:
  /// disk_full (not done), io_error (fenced).
  [[nodiscard]] status force_configuration(const raft::configuration& config,
                                           std::span<const append_item> before);
  /// The latest configuration, committed or not. corruption. @pre not blank().
  [[nodiscard]] result<raft::configuration> last_configuration() const;

  /// Writes one batch durably, in the order defined by raft::persist_batch. After disk_full, retry
  /// the same batch; finished steps are skipped. Any other error fences the store.
  [[nodiscard]] status write(const raft::persist_batch& batch);
  /// Start, write and sync times of the last successful write().
  [[nodiscard]] const write_times& last_write() const { return last_write_; }

  /// Reserves space (see segmented_log::reserve), and leaves disk space for the cleaner and for
  /// more important uses. It reserves some more and holds that back for room_use::frees, which then
  /// works even if another program fills the disk. The functions below exclude that room.
  [[nodiscard]] status reserve(std::uint64_t bytes, room_use use = room_use::ordinary);
  [[nodiscard]] std::uint64_t room_bytes() const;
  /// 0 also when some of the room that is held back is missing.
  [[nodiscard]] std::uint64_t room_frames() const;
  /// A leader with this disk would refuse appends, and a follower soon will. As of a recent write,
  /// or the last reserve().
  [[nodiscard]] bool short_of_room() const { return short_of_room_; }

  /// Entries [first, last), as many as fit `bytes_max` but at least one, durable or not.
  /// invalid_argument below the first one kept, corruption, io_error.
  [[nodiscard]] result<std::vector<raft::entry>> load(log_index first, log_index last,
                                                      std::uint64_t bytes_max) const;

  /// Makes committed entries visible to readers. Thread-safe; may outlive the store.
  [[nodiscard]] storage::log_publisher publisher() const { return log_->publisher(); }
  [[nodiscard]] const std::shared_ptr<storage::log_reader>& reader() const { return reader_; }

  /// Starts a new segment if the active one is too old. Returns a new start of the log if the
  /// cluster's retention requires one. Removes nothing: the leader decides for all replicas.
  [[nodiscard]] std::optional<record_offset> find_expired(const retention_time& now);
  /// Seals a segment if asked to. Removes the sealed and published segments that the streams no
  /// longer need; a later call removes the rest. Returns the new start if it changed. Fences the
  /// store if the trim cannot be made durable.
  std::optional<log_trimmed> trim(const trim_log& unused = {}, std::size_t segments_max = SIZE_MAX);

  /// Syncs and closes. Returns storage's error, or io_error if the store is fenced.
  [[nodiscard]] status close();

  /// The range that readers see.
  [[nodiscard]] log_range range() const;
  [[nodiscard]] term_id term() const { return hard_state_.current().term; }
  [[nodiscard]] bool fenced() const { return log_->fenced() || !fence_reason_.empty(); }
  [[nodiscard]] const std::string& fence_reason() const { return fence_reason_; }
  [[nodiscard]] const log_store_config& config() const { return config_; }
  [[nodiscard]] const storage::segmented_log& log() const { return *log_; }
  [[nodiscard]] storage::env& env() { return env_; }
  [[nodiscard]] admission_control& admission() { return *admission_; }
  [[nodiscard]] log_observer& observer() { return *observer_; }

private:
  log_store(storage::env& env, log_store_config config,
            std::shared_ptr<admission_control> admission, std::shared_ptr<log_observer> observer,
            storage::hard_state_file hard_state, std::unique_ptr<storage::segmented_log> log);

  status fence(const char* attempted, const error& cause);

  storage::env& env_;
  log_store_config config_;
  std::shared_ptr<admission_control> admission_;
  std::shared_ptr<log_observer> observer_;
  storage::hard_state_file hard_state_;
  std::unique_ptr<storage::segmented_log> log_;
  std::shared_ptr<storage::log_reader> reader_;
  std::string fence_reason_;

  /// Progress of a batch that was interrupted by a full disk.
  enum class step : std::uint8_t { state, install, truncate, append, sync };

  [[nodiscard]] status carry_out(const raft::persist_batch& batch, commit_facts& facts);
  [[nodiscard]] status save_state(const raft::hard_state& state);
  [[nodiscard]] status append(const std::vector<raft::entry>& entries, commit_facts& facts);
  [[nodiscard]] status append_configuration(const raft::configuration& config, unix_ms time_ms);
  void seal_by_age(unix_ms log_ms, std::uint64_t retention_ms);
  void report_trim(const char* attempted, const status& outcome);

  [[nodiscard]] status load_checkpoint(stream_store& store) const;
  [[nodiscard]] std::uint64_t cleaner_room_bytes() const;
  /// Lets the log use the disk down to this many eighths of the cleaner's room.
  void keep_free(std::uint64_t eighths, std::uint64_t ample_eighths);
  void measure_room();
  void follow_erasure();
  void leave_spares_to_cleaner();
  [[nodiscard]] std::uint64_t held_back_bytes() const;

  const std::shared_ptr<applied_streams> streams_ =
      std::make_shared<applied_streams>(config_.log.segment_bytes, flags_of(config_));
  trim_log unused_;
  raft::persist_ticket ticket_;
  step next_step_ = step::state;
  write_times last_write_;
  bool short_of_room_ = false;
  std::uint64_t unmeasured_bytes_ = 0;  // written since measure_room()
};

/// Reads entries for a load_request. Payloads share one buffer per segment. `published_only` stops
/// at the published end; all threads except the log's must set it. Errors: see log_store::load.
[[nodiscard]] result<std::vector<raft::entry>> read_raft_entries(const storage::log_reader& reader,
                                                                 log_index first, log_index last,
                                                                 std::uint64_t bytes_max,
                                                                 bool published_only);

/// The vote in the hard state file: "#7" is the replica with number 7.
[[nodiscard]] std::string vote_text(raft::node_id vote);
/// Nothing if `text` is not such a vote: the node id of a node that ran alone.
[[nodiscard]] std::optional<raft::node_id> parse_vote(const std::string& text);

}  // namespace cairn::actors
