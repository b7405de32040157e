// The applied state of one log with its run tables, shared between threads. The replica applies
// entries, a stream_store writes checkpoints and cleans, and any thread reads (stream_reader.hpp).
#pragma once

#include "actors/state/rows/state_table.hpp"
#include "actors/state/streams/death.hpp"
#include "actors/state/streams/log_control.hpp"
#include "actors/state/subscriptions/subscription_tasks.hpp"
#include "actors/streams/fair_mutex.hpp"
#include "actors/streams/gone_watch.hpp"
#include "actors/streams/memory_guard.hpp"
#include "actors/streams/removal_driver.hpp"
#include "actors/streams/round_driver.hpp"
#include "actors/streams/table_files.hpp"
#include "proto/command.hpp"
#include "storage/base/cluster_settings.hpp"
#include "storage/base/read.hpp"
#include "storage/base/units.hpp"
#include "storage/runs/run_table.hpp"

#include <deque>
#include <functional>
#include <mutex>
#include <tuple>
#include <utility>

namespace cairn::actors {

class group_table;
class history_table;
class identity_table;
class quota_table;
class stream_state;
class usage_table;
struct applied_entry;
struct pack_list;

/// The first run of a stream that `from` keeps. It is also the first for each higher floor that
/// keeps it, until a file is rewritten.
struct first_run {
  /// By the stream's id and `from.offset`, so that each cursor has an entry.
  using cache = lru_cache<std::pair<std::uint64_t, std::uint64_t>, first_run>;
  static constexpr std::uint64_t k_cached_max = 4096;

  storage::run_floor from{};
  storage::run row{};
};

/// This node's run tables, by position and without gaps. Readers go through a table_view.
/// A copy lacks the tables that are started later, so it may miss later runs.
struct run_tables {
  table_files files;
  /// The last one takes new runs. Each becomes exactly one file, so a search may rely on its
  /// bounds.
  std::vector<std::shared_ptr<storage::memory_run_table>> recent;
  /// The tables may lack live runs below this position. `history` has them.
  std::uint64_t local_from = 0;
  std::shared_ptr<const pack_list> history{};  ///< null before a stream_store has loaded
  /// Starts empty whenever the files or packs change.
  std::shared_ptr<first_run::cache> first_runs =
      std::make_shared<first_run::cache>(first_run::k_cached_max);

  [[nodiscard]] std::size_t size() const { return files.size() + recent.size(); }
  [[nodiscard]] const storage::run_table& operator[](std::size_t i) const;
  /// The number of the table that covers `position`.
  [[nodiscard]] std::size_t find(std::uint64_t position) const;
  /// Table `i` if it is a cleaned segment. Null: its records are in the log.
  [[nodiscard]] std::shared_ptr<storage::run_file> cleaned(std::size_t i) const {
    return i < files.size() && files[i]->info.cleaned ? files[i] : nullptr;
  }
};

struct streams_summary {
  applied_point applied;
  applied_point saved;  ///< by the newest durable checkpoint
  std::uint64_t streams = 0;
  std::uint64_t streams_max = 0;
  std::uint64_t keys = 0;
  std::uint64_t producers = 0;
  std::uint64_t replays = 0;     ///< duplicate appends since this node started
  std::uint64_t deaths = 0;      ///< see stream_state
  std::uint64_t rules = 0;       ///< likewise
  unix_ms doubted_ms = 0;        ///< likewise
  log_index last_error_entry{};  ///< likewise
  bool spares_topics = false;    ///< see topic_table
  bool had_subscriptions = false;
  cluster_settings settings{};
  std::uint64_t round = 0;          ///< see compaction_table
  std::uint64_t unsaved_bytes = 0;  ///< of the entries after the last checkpoint
  std::uint64_t kept_removals = 0;  ///< the listed rows of the removal_table
  std::uint64_t applied_bytes = 0;  ///< of all entries since this node started
};

/// What the cap on the log's size counts.
struct cap_count {
  std::uint64_t bytes = 0;
  // From when the measurement began.
  record_offset position;
  std::uint64_t applied_bytes = 0;
};

/// A run table that is still to be written to a file.
struct unsaved_table {
  std::shared_ptr<const storage::memory_run_table> table;
  storage::run_file_info info;  ///< its positions and log bytes
};

/// Everything that has changed since the previous checkpoint.
struct checkpoint {
  applied_point at;
  state_rows rows;
  bool complete = false;  ///< it has all rows
  /// At least one. A late checkpoint has several, because the cleaner moves whole tables, and the
  /// reserve of a full disk has room for only about one segment.
  std::vector<unsaved_table> tables;
  /// If set, all runs of the tables are live while streams_summary::deaths has this value.
  std::optional<std::uint64_t> live_at_deaths;
  stream_filter streams;  ///< of its runs
};

/// Thread-safe. No function but reload() waits for the disk.
class applied_streams {
public:
  static constexpr std::uint64_t k_checkpoint_bytes_max = 64 * k_mib_bytes;
  static constexpr std::uint64_t k_checkpoint_commands = 128 * 1024;
  /// About how many rows a checkpoint takes before it lets other threads in.
  static constexpr std::size_t k_slice_rows = 1024;

  /// A checkpoint is due after `checkpoint_bytes` of entries. `own`: this node's flags.
  explicit applied_streams(std::uint64_t checkpoint_bytes = k_checkpoint_bytes_max,
                           const member_flags& own = {});
  ~applied_streams();

  // --- for the replica: see stream_state ---------------------------------------------------------

  /// Does nothing, and gives no outcomes, if a copied state includes the entry already.
  [[nodiscard]] status apply(const raft::entry& e, std::vector<append_outcome>& outcomes);
  /// Releases the records that expire by a committed entry which is not written yet. The disk is
  /// too full to write it, which is when the space is needed most. Pass all entries after the
  /// applied one in order, until it returns false: what later ones release is not known yet.
  [[nodiscard]] bool release_early(const raft::entry& e);
  [[nodiscard]] bool is_futile(std::span<const proto::command> write) const;
  [[nodiscard]] bool wants_time(const expiry_time& now) const;
  /// Also those of round_driver::take_commands().
  void take_due(due_commands& to, std::uint64_t now_ns);
  /// See removal_driver.
  void watch_removals(std::uint64_t now_ns);
  [[nodiscard]] std::string removal_control(const removal_driver::leader_facts& now) const;
  /// Changes when a round of compaction begins, has passed the packs, or finishes.
  [[nodiscard]] std::uint64_t round_changes() const { return round_changes_; }
  void note_read(std::string_view stream, unix_ms settled_ms);
  [[nodiscard]] subscription_tasks find_tasks(unix_ms log_ms, const lease_grace& grace);

  // --- cluster settings --------------------------------------------------------------------------

  /// The values in effect. This node's flags count even before they are committed.
  [[nodiscard]] cluster_settings settings() const;
  [[nodiscard]] settings_report report_settings() const;
  /// Rises with each change of settings(). Read it first, to know later if a decision still holds.
  [[nodiscard]] std::uint64_t settings_changes() const { return settings_changes_; }
  /// For the replica: the announced_flags() of the last visible configuration.
  void set_members(flags_by_member members, bool has_this_node);
  /// For the log_store: its spare files and its open segment may hold removed segments' bytes.
  void set_log_recycles(bool recycles) { log_recycles_ = recycles; }
  [[nodiscard]] bool log_recycles() const { return log_recycles_; }

  // --- rules and tokens --------------------------------------------------------------------------

  /// `changed` is called by trust_access(), and from then on whenever the rules may have changed or
  /// a token has gone. It runs under the lock, so before any reader sees a later record. It must be
  /// quick. @pre no replica runs yet.
  void watch_access(std::function<void()> changed);
  /// For the replica: the access_table is recent enough to decide requests.
  void trust_access();
  /// True between these two calls.
  [[nodiscard]] bool awaits_access() const;
  [[nodiscard]] std::uint64_t access_epoch() const;

  // --- for readers -------------------------------------------------------------------------------

  /// Calls `look(state, tables)` while applying is blocked. `look` must be quick.
  template <class Look>
  auto with_state(Look look) const {
    const std::lock_guard lock(mutex_);
    return look(std::as_const(*state_), tables_);
  }
  /// Calls `look(table)` in the same way. The caller needs only that table's header, not
  /// stream_state.hpp, which is costly to compile.
  template <class Table, class Look>
  auto with_table(Look look) const {
    const std::lock_guard lock(mutex_);
    return look(*std::get<const Table*>(single_tables()));
  }
  [[nodiscard]] std::shared_ptr<const run_tables> tables() const;
  [[nodiscard]] streams_summary summary() const;
  [[nodiscard]] state_bytes memory_used() const;
  [[nodiscard]] std::optional<record_offset> next_offset(std::string_view stream) const;
  [[nodiscard]] log_jumps jumps() const;
  /// See break_table.
  [[nodiscard]] std::uint64_t shown_id(std::uint64_t stored_id) const;
  /// The topic whose partition 0 has this name or shown id, or whose kept_topic_id has this number.
  /// Nothing: there is no such stream.
  [[nodiscard]] std::optional<topic_info> topic_of(std::string_view stream) const;
  [[nodiscard]] std::optional<topic_info> topic_of(std::uint64_t stream_id) const;
  /// The stream's settings, or those that it would get if it were created now.
  [[nodiscard]] stream_settings settings_for(std::string_view stream) const;
  /// That setting alone. Needs no lookup and no lock unless some stream or prefix has it.
  [[nodiscard]] std::uint64_t max_record_bytes(std::string_view stream) const {
    return may_limit_records_ ? settings_for(stream).max_record_bytes : 0;
  }
  /// std::hash of the names of the streams that have changed at or after `position`. Advances
  /// `position` to the end. Returns nothing if `position` is too old; then any stream may have
  /// changed.
  [[nodiscard]] std::optional<std::vector<std::size_t>> changed_since(
      record_offset& position) const;
  /// What the entries after `seen` may have killed: everything, if that is too long ago. Advances
  /// `seen` to the last one.
  [[nodiscard]] std::vector<death> deaths_since(log_index& seen) const;

  /// Puts the cleaned segments in front of the log's own, and estimates the dead bytes of all.
  [[nodiscard]] std::vector<segment_info> all_segments(
      const std::vector<segment_info>& of_log) const;
  /// The first pack with an object that ends after `position`, with only its end and time.
  [[nodiscard]] std::optional<segment_info> pack_after(record_offset position) const;
  /// The cap on the log's size may remove segments that start below this position: from there on,
  /// the live records alone have exceeded it, without those of spared topics.
  [[nodiscard]] record_offset over_cap_below() const { return over_cap_below_; }
  /// Nothing: there is no cap, or it is not measured yet.
  [[nodiscard]] std::optional<cap_count> counted() const;

  /// See manifest::round.
  void set_files_round(std::uint64_t round) { files_round_ = round; }
  [[nodiscard]] std::uint64_t files_round() const { return files_round_; }
  /// True if the files have missed a finished round. They may have aborted or deleted records that
  /// the state no longer hides. Call it inside with_state().
  [[nodiscard]] bool is_stale(const stream_state& state) const;
  /// See manifest::whole_at.
  void set_whole_at(log_index entry);
  /// True while copied files may lack records that the applied state still takes for live.
  [[nodiscard]] bool files_are_ahead() const;
  /// See round_driver::is_whole().
  [[nodiscard]] bool is_whole(raft::node_id member) const;

  /// For the history_keeper: this node and a majority have read all packs below this position.
  void confirm_to(record_offset position) { confirmed_to_ = position; }
  [[nodiscard]] record_offset confirmed_to() const { return confirmed_to_; }
  /// Likewise: this node's target is not the place where the cluster keeps its packs.
  void set_target_is_wrong(bool is_wrong) { target_is_wrong_ = is_wrong; }
  [[nodiscard]] bool target_is_wrong() const { return target_is_wrong_; }

  // --- for the stream_store ----------------------------------------------------------------------

  [[nodiscard]] bool checkpoint_due() const { return checkpoint_due_; }
  [[nodiscard]] record_offset released_early() const { return released_; }
  /// Starts a new run table. The old ones serve readers until set_files() replaces them. Entries
  /// may be applied meanwhile; the checkpoint includes them. `between` is for tests: it is called
  /// between slices, without the lock.
  [[nodiscard]] checkpoint take_checkpoint(bool complete,
                                           const std::function<void()>& between = {});
  void set_files(table_files files);
  /// `packs` cover the positions below `local_from`.
  void set_history(std::shared_ptr<const pack_list> packs, std::uint64_t local_from);
  /// For all_segments(): the share of the unsaved tables that is dead, from 0 to 1.
  void set_unsaved_dead(double share) { unsaved_dead_ = share; }
  /// Does nothing if the cap that it was measured for has changed meanwhile.
  void set_over_cap_below(record_offset position, std::uint64_t cap_bytes,
                          std::optional<cap_count> counted = {});
  void set_saved(const applied_point& saved);
  /// Like with_state(), for the usage_meter. `edit` must change nothing that is replicated.
  void edit_usage(const std::function<void(const stream_state&, usage_table&, quota_table&)>& edit);
  /// Replaces everything, unless this state is newer. `files` end where `state` does.
  [[nodiscard]] bool replace(std::unique_ptr<stream_state> state, table_files files);
  /// Likewise, if the memory cannot hold two states: frees this one, and then calls `load` for that
  /// at the `entry`. All other threads wait meanwhile.
  [[nodiscard]] bool reload(log_index entry,
                            const std::function<std::unique_ptr<stream_state>()>& load,
                            table_files files);

  round_driver rounds;
  memory_guard memory;

private:
  // Pointers, because a tuple of references needs complete types.
  [[nodiscard]] std::tuple<const group_table*, const history_table*, const identity_table*>
  single_tables() const;
  void adopt_state(table_files files);
  void start_checkpoint(run_tables tables);
  void start_table(run_tables tables, std::uint64_t begin);
  void add_to_table(const raft::entry& e);
  void renew_settings();
  void tell_access() const;

  const std::uint64_t checkpoint_bytes_;
  const member_flags own_flags_;
  std::atomic<std::uint64_t> settings_changes_ = 0;
  std::atomic<std::uint64_t> files_round_ = 0;
  std::atomic<std::uint64_t> round_changes_ = 0;
  std::atomic<bool> log_recycles_ = false;
  std::atomic<bool> checkpoint_due_ = false;
  std::atomic<bool> may_limit_records_ = false;  // see stream_state
  std::atomic<record_offset> released_;
  std::atomic<record_offset> over_cap_below_;
  std::atomic<record_offset> confirmed_to_;
  std::atomic<bool> target_is_wrong_ = false;
  std::atomic<double> unsaved_dead_ = 0;

  mutable fair_mutex mutex_;  // guards the rest
  std::unique_ptr<stream_state> state_;
  std::shared_ptr<const run_tables> tables_;
  const std::unique_ptr<applied_entry> last_;
  std::uint64_t applied_bytes_ = 0;
  std::optional<cap_count> counted_;
  settings_report settings_{.values = own_flags_.values};  // `set` is that of state_
  removal_driver removals_;
  std::function<void()> access_changed_;  // may be empty
  bool trusts_access_ = false;
  // As of the last entry that release_early() has seen.
  record_offset early_begin_;
  log_index early_removal_;  // no later entry has a row; 0: none has
  gone_watch gone_;
  applied_point saved_;
  log_index whole_at_;
  std::vector<unsaved_table> unsaved_;  // never empty; the last one has no end yet
  std::uint64_t unsaved_bytes_ = 0;
  stream_filter unsaved_streams_;
  std::uint64_t unsaved_commands_ = 0;
  std::optional<std::uint64_t> live_at_deaths_;  // see checkpoint
  std::uint64_t replays_ = 0;
  std::deque<std::pair<record_offset, std::size_t>> changes_;  // with their entry's position
  record_offset changes_from_;
  std::deque<std::pair<log_index, death>> deaths_;
  log_index deaths_after_;  // none of a later entry is missing
};

}  // namespace cairn::actors
