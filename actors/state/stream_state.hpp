// The state built from committed entries: streams, cursors, subscriptions, topics, groups,
// defaults, keys and producers. It depends on the log alone, so every replica gives a write the
// same outcome. docs/internals/adr/0040-streams.md.
//
// Retention is computed on demand: floor_of() says which runs of a stream are live, and nothing
// happens when one expires.
#pragma once

#include "actors/state/producers/identity_table.hpp"
#include "actors/state/producers/producer_times.hpp"
#include "actors/state/producers/recent_producers.hpp"
#include "actors/state/rows/name_index.hpp"
#include "actors/state/rows/room_use.hpp"
#include "actors/state/streams/expiry_time.hpp"
#include "actors/state/streams/floor_steps.hpp"
#include "actors/state/streams/log_control.hpp"
#include "actors/state/streams/settings_pool.hpp"
#include "actors/state/streams/settings_table.hpp"
#include "proto/backup_page.hpp"
#include "storage/base/result.hpp"
#include "storage/base/topic.hpp"
#include "storage/runs/run.hpp"

#include <functional>
#include <memory>

namespace cairn::v1 {
class KafkaAnswer;
class KafkaCommand_Commit;
class KafkaCommand_RemoveGroup;
class KafkaCommand_Store;
class KafkaCommand_Topic;
class TransactionPartRow;
}  // namespace cairn::v1

namespace cairn::actors {

class compaction_table;
class group_table;
class history_table;
class journal_table;
class log_cursor_table;
class subscription_table;
class topic_table;
class transaction_table;

/// The result of applying one entry.
struct applied_entry {
  std::vector<append_outcome> outcomes;  ///< one for each write, without ids
  std::vector<storage::run> runs;
  std::vector<std::size_t>
      changed;                   ///< std::hash of the names of changed streams and subscriptions
  std::uint64_t void_bytes = 0;  ///< bytes of the entry that no reader will ever need
  /// False: all its runs are live for as long as stream_state::removals() stays the same.
  bool may_expire = false;
};

/// Pure. Owner: one thread at a time.
class stream_state {
public:
  static constexpr std::uint64_t k_streams_max_default = 2'000'000;
  static constexpr std::size_t k_cursors_max = 2'000'000;
  static constexpr std::uint32_t k_stream_cursors_max = 10'000;
  static constexpr std::size_t k_defaults_max = 1000;
  /// Readers of the whole log see a deletion or trim for this long, or until this many bytes of
  /// later events follow.
  static constexpr std::uint64_t k_event_age_ms = 7 * 86'400'000;
  static constexpr std::uint64_t k_event_bytes_max = std::uint64_t{64} << 20U;

  struct stream {
    /// Settings and floor of a stream. Most streams have none.
    struct limits {
      std::shared_ptr<const stream_settings> settings;  ///< null: the usual ones
      storage::run_floor floor;                         ///< from trims, and from earlier settings
      unix_ms queued_ms = 0;                            ///< its place in expiring_ or postponed_
    };

    /// Extra state of streams created through the Durable Streams protocol.
    struct protocol : durable_info {
      explicit protocol(durable_info info) : durable_info(std::move(info)) {}
      std::string last_seq;
      std::optional<proto::append_identity> closed_by;  ///< set if a producer closed the stream
      unix_ms used_ms = 0;
      unix_ms read_ms = 0;  ///< see note_read(); not replicated
    };

    std::string name;
    std::uint64_t id = 0;
    std::uint64_t next_offset = 0;
    std::uint64_t total_bytes = 0;    ///< of all its runs, live or not
    std::uint64_t last_position = 0;  ///< of its last run
    unix_ms created_ms = 0;
    unix_ms last_append_ms = 0;
    std::unique_ptr<limits> limited;
    std::unique_ptr<protocol> durable;
    std::uint32_t cursor_count = 0;
    bool changed = false;
    bool importing = false;  ///< it has a proto::k_restore_mark, and refuses appends

    [[nodiscard]] const stream_settings& settings() const {
      return limited && limited->settings ? *limited->settings : k_usual_settings;
    }
  };

  using ordered_streams = name_index<stream>;
  struct cursor {
    std::uint64_t row = 0;
    record_offset offset;
  };
  /// By stream id and name.
  using cursor_map = std::map<std::pair<std::uint64_t, std::string>, cursor>;

  /// The state of an empty log.
  explicit stream_state(const identity_limits& limits = {});
  stream_state(stream_state&&) = delete;  // its subscriptions point to it
  ~stream_state();

  /// Applies the next committed entry, and replaces the content of `out`. unsupported: this version
  /// cannot read it; the state must not be used further. `after_write` lets a checker look at the
  /// state between the entry's writes.
  [[nodiscard]] status apply(const raft::entry& e, applied_entry& out,
                             const std::function<void()>& after_write = {});
  /// True if the write is a duplicate, or its expected offset has passed: its records are not
  /// needed.
  [[nodiscard]] bool is_futile(std::span<const proto::command> write) const;

  [[nodiscard]] const applied_point& applied() const { return applied_; }
  /// The cluster version whose rules apply. Never falls. Above 2, every member knows that version.
  [[nodiscard]] std::uint64_t rules() const { return rules_; }
  /// Null: there is none. Valid until the next apply().
  [[nodiscard]] const stream* find(std::string_view name) const { return lookup(name); }
  [[nodiscard]] const stream* find(std::uint64_t id) const { return lookup(id); }
  [[nodiscard]] const ordered_streams& streams() const { return ordered_; }
  [[nodiscard]] std::uint64_t streams_max() const { return streams_max_; }
  [[nodiscard]] std::uint64_t last_stream_id() const { return last_stream_id_; }
  /// True if a stream of this name was deleted and still has forks.
  [[nodiscard]] bool is_held(std::string_view name) const { return held_names_.contains(name); }
  /// True if `s` has this offset from the stream with this id: it is a fork of it, directly or
  /// through other forks, and none of them has left its source before the offset.
  [[nodiscard]] bool inherits(const stream& s, std::uint64_t id, std::uint64_t offset) const;
  /// The lowest id of a stream that is at least `from`; last_stream_id() + 1 if there is none.
  [[nodiscard]] std::uint64_t first_id_from(std::uint64_t from) const;
  /// The settings that a new stream with this name would get.
  [[nodiscard]] stream_settings defaults_for(std::string_view name) const;
  /// False: no stream and no prefix has a `max_record_bytes`.
  [[nodiscard]] bool may_limit_records() const { return may_limit_records_; }
  [[nodiscard]] const auto& defaults() const { return defaults_; }
  /// All cursors of the stream by name, or only `name` if that is not empty.
  [[nodiscard]] std::vector<cursor_info> cursors(const stream& of, const std::string& name) const;
  /// forbidden: a Kafka group has committed this cursor.
  [[nodiscard]] status check_plain_cursor(std::string_view of, std::string_view name) const;
  [[nodiscard]] const cursor_map& all_cursors() const { return cursors_; }
  [[nodiscard]] const log_cursor_table& log_cursors() const { return *log_cursors_; }
  [[nodiscard]] const subscription_table& subscriptions() const { return *subscriptions_; }
  /// Only for subscription_table::find_tasks().
  [[nodiscard]] subscription_table& subscriptions() { return *subscriptions_; }
  [[nodiscard]] const topic_table& topics() const { return *topics_; }
  /// The topic whose partition 0 is this stream.
  [[nodiscard]] topic_info topic_of(const stream& first) const;
  [[nodiscard]] const producer_times& times() const { return times_; }
  [[nodiscard]] const recent_producers& producers() const { return producers_; }
  [[nodiscard]] const floor_steps& steps() const { return steps_; }
  [[nodiscard]] const group_table& groups() const { return *groups_; }
  /// Only for group_table::take_expired().
  [[nodiscard]] group_table& groups() { return *groups_; }
  [[nodiscard]] const transaction_table& transactions() const { return *transactions_; }
  /// Only for its rules, and for transaction_table::take_expired().
  [[nodiscard]] transaction_table& transactions() { return *transactions_; }
  /// Its lowest open offset, else its next one; at least floor_of(s).offset. Never falls.
  [[nodiscard]] std::uint64_t stable_offset(const stream& s) const;
  [[nodiscard]] const compaction_table& compaction() const { return *compaction_; }
  /// Only for compaction_table::set_round_ranges() and watch_forgetting().
  [[nodiscard]] compaction_table& compaction() { return *compaction_; }
  /// Fills in `compacted_offset`, `purged_offset`, `awaits_compact` and `live_bytes`.
  void describe_compaction(const stream& s, stream_info& to) const;
  [[nodiscard]] const journal_table& journal() const { return *journal_; }
  /// Only for journal_table::set_limits().
  [[nodiscard]] journal_table& journal() { return *journal_; }
  [[nodiscard]] const history_table& history() const { return *history_; }
  [[nodiscard]] const set_values& set_settings() const { return settings_.values(); }
  [[nodiscard]] const identity_table& identities() const { return identities_; }

  /// Every run below this position is dead. From there to applied().first_position, only spared
  /// topics have live ones: see topic_table. Rises only at the end of an entry, and never falls.
  [[nodiscard]] record_offset dead_below() const { return applied_.dead_below; }
  /// The last entry that may have a worker's error text, of those applied since loading.
  [[nodiscard]] log_index last_error_entry() const { return last_error_entry_; }
  /// Where the live records start. Never falls.
  [[nodiscard]] storage::run_floor floor_of(const stream& s) const;
  /// The same for the runs of storage::k_event_stream.
  [[nodiscard]] storage::run_floor floor_of_events() const;
  /// Increases when runs may have died for a reason other than their stream's retention.
  [[nodiscard]] std::uint64_t removals() const { return removals_; }
  /// Increases when defaults change, a stream is closed, a restore opens streams, or a round
  /// begins.
  [[nodiscard]] std::uint64_t revisions() const { return revisions_; }

  /// For the leader: true if a control entry with this log time may let records expire.
  [[nodiscard]] bool wants_time(unix_ms log_ms) const;
  /// How far timestamps were ahead of the settled time at the last control entry; 0 if not by much.
  [[nodiscard]] unix_ms doubted_ms() const;
  /// For the leader: true if a control entry should record that this has changed.
  [[nodiscard]] bool doubt_has_changed(const expiry_time& now) const;
  /// For the leader: streams whose `expire_ms` or TTL has passed. Returns them again after a few
  /// seconds. `leads_since_ms` is a settled time.
  [[nodiscard]] std::vector<expired_stream> take_expired(const expiry_time& now,
                                                         unix_ms leads_since_ms = 0);
  /// Makes take_expired() on this node respect a renewal, even if that never gets into the log.
  void note_read(std::string_view name, unix_ms settled_ms);
  /// For a leader with a full disk: what this command is good for.
  [[nodiscard]] room_use use_of(const proto::command& c) const;
  /// Likewise: the receipt, if this write is the retry of a stored append.
  [[nodiscard]] std::optional<append_outcome> receipt_of(
      std::span<const proto::command> write) const;

  /// The rows that have changed since they were last taken, or `all` rows. Equal states have equal
  /// rows.
  [[nodiscard]] state_rows take_changes(bool all);
  /// Takes some of the changed rows, until `to` is full. If it is not full, none are left.
  ///
  /// Entries may be applied between pieces: a row that changes again is taken again. So the rows of
  /// a final take_changes(false), followed by the pieces from the last to the first, are a
  /// checkpoint of the state at that final call.
  void take_slice(state_rows& to);
  /// Starts a complete checkpoint, without visiting the rows.
  void mark_all_changed();
  /// Loads a row into a new state. Pass the newest checkpoint first, each key only once, and no
  /// deleted rows. corruption: malformed. unsupported: this version does not know its subkind.
  [[nodiscard]] status restore(std::uint64_t key, std::string_view value);
  /// Call it once, after the last row. Until it succeeds, the state must not be used. corruption:
  /// two streams have the same name.
  [[nodiscard]] status finish_restore();

private:
  struct by_name {
    static std::string_view of(const stream& s) { return s.name; }
    static std::size_t hash(std::string_view name);
  };
  struct held_name {
    std::string name;
    std::uint64_t source_id = 0;
    std::optional<std::uint64_t> fork_offset{};  // not known before cluster version 3
  };
  /// The write that is being applied.
  struct context {
    const raft::entry& entry;
    applied_entry& out;
    std::uint64_t position = 0;
    byte_span bytes{};
  };

  // stream_state.cpp
  [[nodiscard]] stream* lookup(std::string_view name) const;
  [[nodiscard]] stream* lookup(std::uint64_t id) const;
  /// Starts to load the streams of the next few writes. Returns the size of the writes after them.
  [[nodiscard]] std::size_t prefetch(byte_span writes);
  [[nodiscard]] append_outcome append(const context& at);
  [[nodiscard]] append_outcome check_append();
  [[nodiscard]] std::optional<append_outcome> judge_identity(
      std::span<const proto::command> write) const;
  void store(stream& s, const proto::command& part, std::uint64_t position, const context& at);
  /// The entry's last run has just got these records of `s`. Cuts it into pieces, and indexes them.
  void cut_run(stream& s, byte_span records, std::uint64_t count, const context& at);
  static storage::run& add_run(byte_span bytes, std::uint64_t position, const context& at);
  stream& create(std::string_view name, const stream_settings& settings,
                 subject_id owner = k_no_subject);
  [[nodiscard]] append_outcome too_many_streams() const;
  /// Why the write may not create `more` streams where `used` exist; nothing if it may.
  [[nodiscard]] std::optional<append_outcome> refuse_streams(std::uint64_t more,
                                                             std::uint64_t used) const;
  void touch(stream& s);

  // stream_commands.cpp
  [[nodiscard]] append_outcome manage(const proto::command& c, const context& at);
  [[nodiscard]] append_outcome manage_stream(stream& s, const proto::command& c, const context& at);
  [[nodiscard]] append_outcome set_defaults(const proto::command& c);
  [[nodiscard]] append_outcome set_cursor(stream& s, const proto::op::set_cursor& to,
                                          std::optional<record_offset> expected);
  [[nodiscard]] std::optional<append_outcome> refuse_cursor(const stream& s, subject_id who) const;
  /// Stands for `who` in stream_cursor_shares_.
  [[nodiscard]] static subject_id subject_in(std::uint64_t stream_id, subject_id who);
  void own_cursor(std::uint64_t stream_id, std::uint64_t row, subject_id who);
  [[nodiscard]] append_outcome remove_cursor(stream& s, std::string_view name);
  [[nodiscard]] append_outcome change_settings(stream& s, const settings_change& change);
  /// Why a stream cannot have these settings; nothing if it can. `s` is null for a new one.
  [[nodiscard]] static std::optional<append_outcome> refuse_settings(
      const stream* s, const stream_settings& settings);
  void keep_settings(stream& s, const stream_settings& settings);
  void configure(stream& s, const stream_settings& settings);
  void remove(stream& s, const context& at);
  /// Returns the number of its row.
  std::uint64_t put_cursor(stream& s, std::string_view name, record_offset offset,
                           subject_id owner = k_no_subject);
  void add_event(const stream& s, const context& at);

  // stream_consumers.cpp
  [[nodiscard]] append_outcome apply_consumer(std::string_view body, const context& at);
  /// Why the acks of an append would fail; nothing if they would not.
  [[nodiscard]] std::optional<append_outcome> refuse_acks(std::string_view body) const;
  [[nodiscard]] room_use use_of_consumer(std::string_view body) const;

  // stream_topics.cpp
  [[nodiscard]] append_outcome apply_kafka(std::string_view body, const context& at);
  [[nodiscard]] room_use use_of_kafka(std::string_view body) const;
  /// True if a Kafka client has created or changed its topic.
  [[nodiscard]] bool has_topic_row(const stream& s) const;
  /// Returns storage::run::producer_ms for a batch that is stored at `offset`.
  [[nodiscard]] std::uint64_t index_times(const stream& s, byte_span records, std::uint64_t offset,
                                          unix_ms log_ms);
  /// In the order of their numbers, starting with `first`.
  [[nodiscard]] std::vector<stream*> partitions_of(const stream& first) const;
  /// Why a command about one stream would break up its topic; nothing if it would not.
  [[nodiscard]] std::optional<append_outcome> refuse_partition(const stream& s,
                                                               const proto::command& c) const;
  [[nodiscard]] std::optional<append_outcome> refuse_topic(const v1::KafkaCommand_Topic& to,
                                                           const topic_info& now) const;
  [[nodiscard]] append_outcome put_topic(const v1::KafkaCommand_Topic& to, bool creates,
                                         const context& at);
  [[nodiscard]] append_outcome remove_topic(const proto::command& c, const context& at);

  // stream_groups.cpp
  [[nodiscard]] append_outcome store_group(const v1::KafkaCommand_Store& c, const context& at,
                                           v1::KafkaAnswer& answer);
  /// With the id of an open transaction, the offsets are pending until it ends.
  [[nodiscard]] append_outcome commit_offsets(const v1::KafkaCommand_Commit& c, const context& at,
                                              v1::KafkaAnswer& answer,
                                              std::string_view transaction = {});
  /// Cannot fail: commit_offsets() has checked the limits.
  void put_offset(stream& s, const v1::TransactionPartRow& to, subject_id who, const context& at);
  [[nodiscard]] append_outcome apply_transaction(std::string_view body, const context& at);
  [[nodiscard]] append_outcome remove_group(const v1::KafkaCommand_RemoveGroup& c,
                                            v1::KafkaAnswer& answer);
  void finish_restore_groups();

  // stream_import.cpp
  [[nodiscard]] append_outcome import_page(const context& at);
  [[nodiscard]] append_outcome open_import(const proto::saved_stream& saved);
  [[nodiscard]] append_outcome import_runs(const proto::backup_page& page, const context& at);
  [[nodiscard]] append_outcome finish_import(const proto::saved_stream& saved);
  void remove_import_mark(stream& s);

  // stream_durable.cpp. The checks return nothing if the write is to be stored.
  [[nodiscard]] std::optional<append_outcome> check_native(const stream& s,
                                                           const proto::command& c) const;
  [[nodiscard]] append_outcome missing_durable(std::string_view name) const;
  [[nodiscard]] append_outcome write_durable(const context& at);
  [[nodiscard]] std::optional<append_outcome> judge_creation() const;
  [[nodiscard]] std::optional<append_outcome> judge_durable_append() const;
  [[nodiscard]] std::optional<append_outcome> judge_durable_producer(const stream& s) const;
  [[nodiscard]] append_outcome store_durable(const context& at);
  stream& create_durable(const proto::command& c);
  [[nodiscard]] unix_ms durable_expiry_of(const stream& s, const expiry_time& now,
                                          unix_ms leads_since_ms) const;
  void remove_durable(const stream& s);
  static void put_durable(std::string& to, const stream::protocol& d);
  void restore_durable(stream& s, varint_reader& from);
  void take_held(state_rows& to);
  void restore_held(std::uint64_t id, varint_reader& from);

  // first_release_rules.cpp
  /// The receipt of a write that was `judged` to reuse a key only because it was migrated.
  [[nodiscard]] std::optional<append_outcome> first_release_receipt(
      std::span<const proto::command> write, const append_outcome& judged) const;

  // stream_retention.cpp
  void follow(const log_control& control);
  [[nodiscard]] std::uint64_t oldest_kept_ms(std::uint64_t age_ms) const;
  void watch_age(const stream& s);
  /// Before an append raises its `total_bytes` to this value.
  void watch_size(const stream& s, std::uint64_t total_bytes);
  /// By the timestamps in the log, or with `now` in settled time. 0: never.
  [[nodiscard]] unix_ms expiry_of(const stream& s, const expiry_time& now = {},
                                  unix_ms leads_since_ms = 0) const;
  void queue_expiry(stream& s, unix_ms at_ms);
  void correct_queues(unix_ms settled_ms);

  // stream_room.cpp
  [[nodiscard]] bool frees_much(const stream& s, const storage::run_floor& to) const;
  [[nodiscard]] bool tightens_much(const stream& s, const settings_change& change) const;

  // stream_rows.cpp
  /// Every state_table of this state.
  [[nodiscard]] auto tables();
  /// The rows that describe the others. restore() needs them first.
  void put_head(state_rows& to) const;
  void take_streams(state_rows& to);
  void take_cursors(state_rows& to);
  void restore_stream(std::uint64_t id, varint_reader& from);
  [[nodiscard]] status index_restored();
  [[nodiscard]] status restore_other(std::uint64_t number, varint_reader& from);

  applied_point applied_;
  std::uint64_t rules_ = proto::k_cluster_version_restore;  // versions 1 and 2 have the same
  std::uint64_t last_stream_id_ = 0;
  std::uint64_t last_cursor_row_ = 0;
  std::uint64_t event_bytes_ = 0;  // of all events, live or not
  std::uint64_t streams_max_ = k_streams_max_default;
  id_table<std::unique_ptr<stream>> by_id_;
  hash_index<stream, by_name> by_name_;
  ordered_streams ordered_;
  cursor_map cursors_;
  std::map<std::string, stream_settings, std::less<>> defaults_;
  identity_table identities_;
  settings_table settings_;
  producer_times times_;
  recent_producers producers_;
  floor_steps steps_;
  std::unique_ptr<subscription_table> subscriptions_;               // not null
  std::unique_ptr<log_cursor_table> log_cursors_;                   // likewise
  std::unique_ptr<topic_table> topics_;                             // likewise
  std::unique_ptr<group_table> groups_;                             // likewise
  std::unique_ptr<journal_table> journal_;                          // likewise
  std::unique_ptr<transaction_table> transactions_;                 // likewise
  std::unique_ptr<history_table> history_;                          // likewise
  std::unique_ptr<compaction_table> compaction_;                    // likewise
  row_owners stream_owners_{row_subkind::stream_owner, "streams"};  // held names too
  row_owners cursor_owners_{row_subkind::cursor_owner, "cursors"};
  shared_limit stream_cursor_shares_{"cursors of this stream"};
  row_owners defaults_owners_{row_subkind::defaults_owner, "prefixes with defaults"};

  std::map<std::uint64_t, held_name> held_;  // deleted streams that still have forks, by id
  std::set<std::string, std::less<>> held_names_;
  std::map<std::uint64_t, std::uint64_t> fork_counts_;  // by the source's id; held forks count
  unix_ms term_start_ms_ = 0;

  // Time for retention, as of the last control entry.
  unix_ms settled_ms_ = 0;
  unix_ms control_ms_ = 0;      // that entry's timestamp
  unix_ms ahead_since_ms_ = 0;  // settled_ms_ when timestamps were found in the future; else 0
  // Earlier stretches of timestamps in the future, each ended by another jump: its ahead_since_ms_
  // and its last control_ms_. Oldest first.
  std::vector<std::pair<unix_ms, unix_ms>> ahead_before_;
  unix_ms leapt_to_ms_ = 0;  // the timestamp after the last gap that may be a wrong clock
  // The latest time at which a record expires by age, for short, medium and long retention.
  std::array<unix_ms, 3> last_expiry_ms_{};

  // Not part of the replicated state.
  // (time, id); the real expiry may be later.
  std::set<std::pair<unix_ms, std::uint64_t>> expiring_;
  // Likewise, for streams that take_expired() has looked at. In settled time, not in timestamps.
  std::set<std::pair<unix_ms, std::uint64_t>> postponed_;
  unix_ms looked_ms_ = 0;
  std::optional<std::uint64_t> uncorrected_id_;  // see correct_queues()
  settings_pool shared_settings_;
  std::vector<std::unique_ptr<stream>> restored_;  // in no index until finish_restore()
  std::uint64_t removals_ = 0;
  log_index last_error_entry_;
  std::uint64_t revisions_ = 0;
  bool may_limit_records_ = false;
  std::vector<std::uint64_t> changed_streams_;
  std::set<std::uint64_t> changed_held_;
  std::map<std::uint64_t, const cursor_map::value_type*> changed_cursors_;  // null: removed
  row_sweep<std::uint64_t> stream_sweep_;
  row_sweep<std::uint64_t> held_sweep_;
  row_sweep<cursor_map::key_type> cursor_sweep_;
  std::vector<proto::command> write_;
  std::vector<stream*> targets_;  // of write_; null: missing
};

}  // namespace cairn::actors
