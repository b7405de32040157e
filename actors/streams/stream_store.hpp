// Keeps the streams of one log on disk: writes checkpoints, cleans, compresses and erases, and
// copies from other members what this node lacks or has lost. No CAF and no threads, so both the
// StreamsActor and the simulator can drive it. See docs/adr/0040-streams.md.
//
//   store.receive(...); store.catch_up(...);   // as many as there are
//   stream_effects out = store.work();         // again at out.due_ns, or when a checkpoint is due
#pragma once

#include "actors/streams/files/stream_files.hpp"
#include "actors/streams/history_config.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/streams/upkeep/copy_hold.hpp"
#include "actors/streams/upkeep/erasure_ledger.hpp"
#include "actors/wire/copy_codec.hpp"

#include <deque>
#include <map>

namespace cairn::v1 {
class PackRow;
}

namespace cairn::actors {

class pack_reader;

struct stream_store_config {
  std::string log_directory;
  std::uint64_t segment_bytes = 64 * k_mib_bytes;
  std::uint64_t scrub_interval_ns = 0;  ///< all files are read once in this time; 0: never
  history_config history{};
  std::uint64_t segment_ms = 0;  ///< see retention_config
};

struct stream_event {
  enum class kind : std::uint8_t { cleaned, copying, copied, damaged, repaired, trouble };
  kind what = kind::cleaned;
  std::string text;
};

struct stream_effects {
  std::vector<std::pair<raft::node_id, wire::envelope_parts>> messages;  ///< may be lost
  std::optional<trim_log> trim;
  std::optional<copy_ended> copied;
  std::vector<stream_event> events;
  bool cleaned_changed = false;  ///< a cleaned segment or a pack was added or removed
  bool retention_due = false;    ///< the settings have changed, or over_cap_below() has risen
  std::string fenced;            ///< not empty: a write has failed, and the node must stop
  std::uint64_t due_ns = 0;
};

/// Owner: one thread, which may wait for the disk.
class stream_store {
public:
  stream_store(storage::env& env, const stream_store_config& config,
               std::shared_ptr<applied_streams> streams,
               std::shared_ptr<const storage::log_reader> log);
  ~stream_store();

  /// Loads the newest checkpoint if `fits(its last entry, whether it needs the log's entries)`. If
  /// it does not fit or is damaged, returns corruption and changes nothing. Call this first.
  [[nodiscard]] status load(const std::function<bool(raft::log_position, bool)>& fits);
  /// The alternative to load(): removes all files, so that the log is applied from its first entry.
  [[nodiscard]] status reset();
  /// Writes a checkpoint if anything has changed; durable on return. disk_full: try again later.
  /// io_error: the node must stop.
  [[nodiscard]] status save();

  /// Does the work that is due, up to about one segment's worth.
  [[nodiscard]] stream_effects work();
  /// True if work() has nothing left to do, until an entry is applied or time passes. Work that
  /// rests or has failed is still due. Scrubbing never ends, so it does not count.
  [[nodiscard]] bool is_idle() const;

  /// The other members.
  void set_peers(std::vector<raft::node_id> peers) { peers_ = std::move(peers); }
  /// For erasure, see erasure_ledger.
  void set_members(raft::node_id self, std::vector<raft::node_id> members) {
    ledger_.set_members(self, std::move(members));
  }
  /// Starts a copy. Replaces an earlier request, but keeps the records already copied. If the copy
  /// does not fit on the disk, it fails, and the store makes room for the next one.
  void catch_up(const copy_wanted& wanted);
  /// The disk is too full for the leader's entries. Drops the records that the leader knows to be
  /// dead. Call it before each work() while that lasts.
  void make_room(raft::node_id leader);
  /// This node leads a group of one, so it will never get what it lacks: see `cairnd recover`.
  void continue_alone();
  [[nodiscard]] log_index applied() const { return streams_->summary().applied.entry.index; }
  /// See manifest::whole_at.
  [[nodiscard]] log_index whole_at() const { return manifest_.whole_at; }
  /// invalid_argument: malformed.
  [[nodiscard]] status receive(raft::node_id from, peer_kind kind, const shared_bytes& head,
                               const shared_bytes& body);
  /// Call this when a reader has failed at `position`. A damaged table is rebuilt; damaged records
  /// are copied from another member. Returns would_block while that is in progress (call again
  /// after work()), ok if the read may be retried, or else the error.
  [[nodiscard]] status repair(record_offset position);
  /// The entry at this position is damaged, and no member's log has it. They may have cleaned it,
  /// so this node gets the records from them and cleans that far too.
  void evacuate(record_offset position);

  [[nodiscard]] stream_store_counts counts() const;
  [[nodiscard]] damaged_segments damage() const;

private:
  static constexpr int k_looks_per_answer = 64;
  /// The least that a run takes in a run table.
  static constexpr std::uint64_t k_row_bytes_min = 32;
  static constexpr std::uint64_t k_compact_row_bytes_min = 2;

  /// Cleaner and repair state of a run file.
  struct table_facts {
    std::optional<std::uint64_t> removals;  // when its live bytes were measured
    log_index applied;                      // likewise
    bool can_expire = false;
    std::optional<error> damage{};
    std::uint64_t repair_at_ns = 0;  // 0: not tried yet
    std::uint64_t live_runs = 0;
    bool checked = false;  // its table and the copy, by check_files()
    // Its live records without spared topics, and only those, with their rows. Set by measure().
    std::optional<std::uint64_t> unspared_bytes{};
    std::uint64_t spared_bytes = 0;

    [[nodiscard]] bool is_current(const streams_summary& now) const {
      return removals == now.removals && (!can_expire || applied == now.applied.entry.index);
    }
  };
  using table_queue = std::deque<std::shared_ptr<storage::run_file>>;
  /// One pass of make_room(). It measures all tables, and then replaces the stale ones.
  struct room_search {
    table_queue unmeasured;
    table_queue stale;
    run_files in_front;  // in the log; they become stale if a later one does
    bool for_copy = false;
    bool gained = false;
    std::uint64_t begun_ns = 0;
    std::uint64_t bytes = 0;  // that the new file may take
    std::uint32_t waits = 0;
  };
  /// One copy from another member. It has one request open at a time.
  struct copy_job {
    // Exactly one of these three is set.
    std::optional<copy_wanted> wanted;
    std::optional<room_search> room;
    std::shared_ptr<storage::run_file> damaged;
    std::vector<raft::node_id> sources;  // the last one is being asked
    bool silent = false;                 // one of them did not answer
    bool replaces_all = false;           // `wanted` keeps no cleaned segment of this node
    wire::copy_request request;
    std::uint32_t attempts = 0;
    std::uint64_t again_ns = 0;
    std::uint64_t live_bytes = 0;  // sum of the answers to requests for sizes
    state_file_info state;
    std::unique_ptr<storage::block_writer> state_writer;
    std::unique_ptr<cleaned_writer> writer;
  };

  /// Erases what was dead at one entry.
  struct erase_round {
    erased_point at;
    std::uint64_t last_number = 0;   // of the files that existed then
    bool clears_log = false;         // the log may have dead records
    std::uint64_t searched_to = 0;   // no cleaned segment below this position has any, or `skipped`
    std::optional<error> skipped{};  // why one of them still has
    std::optional<std::uint64_t> sealed_ns{};
    std::optional<std::uint64_t> trim_asked_ns{};  // when it first waited for the log
    std::uint64_t next_ns = 0;                     // of its next step
    std::uint64_t state_number = 0;                // of the complete checkpoint that it has written
  };
  enum class erase_progress : std::uint8_t { works, waits, done };

  // stream_store.cpp
  void follow_settings();
  /// The log's retention by age removes whole segments, so cleaned ones must not span more time
  /// than those of the log. 0: no limit.
  [[nodiscard]] std::uint64_t span_ms() const {
    return settings_.retention_ms == 0 ? 0 : config_.segment_ms;
  }
  [[nodiscard]] status step();
  [[nodiscard]] bool holds_unused_segment() const;
  [[nodiscard]] bool wants_checkpoint() const;
  [[nodiscard]] status write_checkpoint();
  [[nodiscard]] status merge_states();
  void replace_states(const state_file_info& only);
  void replace_tables(std::size_t first, std::size_t end, const run_files& with);
  [[nodiscard]] status commit();
  void release();
  void scrub();
  void state_is_damaged(const error& why);
  void tell(stream_event::kind what, std::string text);
  [[nodiscard]] std::size_t cleaned_count() const;
  [[nodiscard]] std::uint64_t cleaned_end() const;
  [[nodiscard]] std::uint64_t kept_free_bytes() const;
  [[nodiscard]] bool short_of_space() const;
  [[nodiscard]] bool keeps_log();
  [[nodiscard]] std::string why_unready() const;
  [[nodiscard]] std::uint64_t now_ns() const { return files_.env().monotonic_ns(); }

  // stream_mending.cpp
  [[nodiscard]] status check_files();
  [[nodiscard]] status drop_second_copies();
  void check_again();
  [[nodiscard]] result<bool> mend_table(const storage::run_file& table);
  [[nodiscard]] result<std::vector<storage::run>> replay_runs(const storage::run_file& table) const;
  void table_is_damaged(const storage::run_file& table, const error& why);
  void note_damage(const storage::run_file& table, error why);

  // stream_cleaner.cpp
  [[nodiscard]] status clean();
  [[nodiscard]] bool cleaning_is_due() const;
  [[nodiscard]] bool measure_next();
  void measure_unsaved(const streams_summary& now);
  void measure_cap();
  [[nodiscard]] std::uint64_t capped_bytes(const storage::run_file& table) const;
  [[nodiscard]] std::uint64_t counted_bytes(storage::run_file& table);
  [[nodiscard]] static std::uint64_t unspared_bytes(const live_runs& live);
  [[nodiscard]] bool above_cap() const;
  [[nodiscard]] bool dead_above_cap() const;
  [[nodiscard]] status measure(storage::run_file& table, std::uint64_t read_bytes);
  [[nodiscard]] status measure_at(storage::run_file& table, const streams_summary& now);
  [[nodiscard]] std::pair<std::size_t, std::size_t> choose_in_log() const;
  [[nodiscard]] std::pair<std::size_t, std::size_t> choose_cleaned() const;
  [[nodiscard]] std::pair<std::size_t, std::size_t> choose_damaged();
  [[nodiscard]] std::size_t fill_segment(std::size_t first, std::size_t end) const;
  [[nodiscard]] status rewrite(std::size_t first, std::size_t end);
  [[nodiscard]] bool has_room_to_rewrite(std::size_t first, std::size_t end) const;

  // stream_compressing.cpp
  [[nodiscard]] bool is_older(std::uint64_t time_ms, std::uint64_t age_ms) const;
  [[nodiscard]] bool is_old(std::uint64_t time_ms) const;
  [[nodiscard]] bool compresses(std::size_t first, std::size_t end) const;
  [[nodiscard]] bool holds_old_runs() const;
  [[nodiscard]] std::pair<std::size_t, std::size_t> choose_old() const;

  // stream_erasing.cpp
  void resume_erasure();
  [[nodiscard]] status erase();
  [[nodiscard]] status end_round(const std::string& failure);
  [[nodiscard]] result<erase_progress> erase_step(erase_round& round);
  [[nodiscard]] status erase_in_next_table(erase_round& round);
  [[nodiscard]] result<erase_progress> clear_log(erase_round& round);
  [[nodiscard]] bool erases_error_texts() const;
  [[nodiscard]] bool has_room_for_state() const { return counts().state_bytes <= room_bytes(); }
  [[nodiscard]] result<erase_progress> clear_states(erase_round& round);
  [[nodiscard]] result<erase_progress> move_from_log(std::uint64_t end);
  [[nodiscard]] status rewrite_if_room(std::size_t first, std::size_t end);
  [[nodiscard]] std::string erase_activity() const;
  void report_erasure();

  // stream_history.cpp
  [[nodiscard]] status let_go_of_uploaded();
  /// @pre some member has applied packs up to `position`.
  void let_go_below(std::uint64_t position);
  /// True if a copy without the records below `position` would leave this node unable to read some.
  [[nodiscard]] bool must_keep_below(std::uint64_t position) const;
  void follow_packs();
  void show_packs(std::span<const std::shared_ptr<const v1::PackRow>> rows);
  [[nodiscard]] erased_point erased_here_and_in_bucket() const;

  // stream_copy.cpp
  [[nodiscard]] status serve_state(const wire::copy_request& request, wire::copy_answer& answer);
  [[nodiscard]] status serve_runs(const wire::copy_request& request, wire::copy_answer& answer);
  void begin_copy(copy_job& job, const copy_wanted& wanted);
  [[nodiscard]] std::uint64_t copied_end() const;
  [[nodiscard]] std::uint64_t own_origin() const;
  [[nodiscard]] bool follow_origin(copy_job& job, std::uint64_t origin);
  void drive_copy();
  void ask(std::uint64_t from);
  [[nodiscard]] status take_state(const wire::copy_answer& answer);
  [[nodiscard]] status take_runs(const wire::copy_answer& answer);
  [[nodiscard]] status finish_catch_up();
  void copy_failed(const error& why);
  void end_job();
  void drop_copied(std::uint64_t beyond);

  // stream_thinning.cpp
  [[nodiscard]] status serve_sizes(const wire::copy_request& request, wire::copy_answer& answer);
  [[nodiscard]] status take_sizes(copy_job& job, const wire::copy_answer& answer);
  [[nodiscard]] std::uint64_t room_bytes() const;
  [[nodiscard]] bool room_is_due() const;
  [[nodiscard]] status begin_room();
  [[nodiscard]] status take_measured(copy_job& job, room_search& room, log_index source_applied);
  [[nodiscard]] static table_queue::iterator first_in_log(room_search& room);
  [[nodiscard]] status next_in_room(copy_job& job, room_search& room);
  [[nodiscard]] status take_fresh(copy_job& job, room_search& room,
                                  std::span<const storage::run> runs, varint_reader records,
                                  const wire::copy_answer& answer);
  [[nodiscard]] status replace_stale(copy_job& job, room_search& room, std::uint64_t end);
  [[nodiscard]] result<std::shared_ptr<storage::run_file>> write_rest(
      const storage::run_file& table, std::uint64_t begin);
  void end_room(const room_search& room);

  const stream_store_config config_;
  const stream_files files_;
  const std::shared_ptr<applied_streams> streams_;
  const std::shared_ptr<const storage::log_reader> log_;
  const stream_reader reader_;
  cluster_settings settings_ = streams_->settings();  // as of the start of work()
  stream_effects out_;
  stream_store_counts counts_;
  std::string fenced_;

  manifest manifest_;
  applied_point saved_;       // by the files of manifest_
  bool uncommitted_ = false;  // the manifest on disk is older
  std::optional<checkpoint> unwritten_;
  bool state_damaged_ = false;           // or the next checkpoint must be complete for erasure
  std::vector<std::string> old_states_;  // paths; removed after the next commit
  run_files old_tables_;                 // likewise, once nobody reads them
  trim_log trimmed_;
  std::map<std::uint64_t, table_facts> facts_;  // by file number

  std::uint64_t write_at_ns_ = 0;  // after a full disk
  std::uint64_t clean_at_ns_ = 0;
  std::uint64_t scrub_at_ns_ = 0;
  std::uint64_t check_at_ns_ = 0;
  table_facts unsaved_facts_;
  std::size_t next_measured_ = 0;
  std::uint64_t round_end_ = 0;  // the position after the last record when this round began
  log_index capped_at_;          // the last entry that measure_cap() has seen
  std::size_t next_scrubbed_ = 0;
  std::uint64_t evacuate_to_ = 0;  // a position

  std::vector<raft::node_id> peers_;
  std::optional<copy_job> job_;
  std::optional<log_index> caught_up_;  // reported after the next commit
  std::uint64_t last_request_;
  log_index offered_;          // the newest checkpoint that this node was told to copy
  std::string copy_trouble_;   // why the last copy has failed
  raft::node_id room_source_;  // k_nobody: no room is wanted
  std::uint64_t room_at_ns_ = 0;

  copy_hold states_hold_{600'000'000'000};  // another member is copying them
  copy_hold log_hold_{30'000'000'000};      // and will need the entries after them
  bool trim_waits_ = false;

  erasure_schedule schedule_{settings_.erase_within_ms};
  erasure_ledger ledger_{settings_.erase_within_ms};
  std::optional<erase_round> round_;
  record_offset stored_erased_to_;  // only this is shown, so that a crash does not lower it
  std::string erase_failure_;       // of the last round
  // A table has lost dead runs since the last round began. The log may still have their bytes.
  bool runs_dropped_ = true;

  const std::shared_ptr<pack_reader> packs_;
  // The last commit and the `local_from` of the packs that readers see.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> packs_version_;
  erased_point bucket_erased_;  // in the bucket, and in this node's cache
  bool cache_changed_ = false;  // since the directory was synced
};

}  // namespace cairn::actors
