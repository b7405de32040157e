// The streams with their topics and floors, and how far the log is applied. The other tables build
// on it. It tells them nothing: actors/state/rules does.
//
// Retention is computed on demand: floor_of() says which runs of a stream are live, and nothing
// happens when one expires.
#pragma once

#include "actors/state/rows/row_owners.hpp"
#include "actors/state/streams/expiry_queue.hpp"
#include "actors/state/streams/floor_steps.hpp"
#include "actors/state/streams/fork_table.hpp"
#include "actors/state/streams/settings_pool.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "storage/base/topic.hpp"

namespace cairn::actors {

/// Invariant: the stream `default` exists, and no id is used twice, except after
/// remove_unused_streams(). A pointer to a stream is valid until its erase(). Pure. Owner: one
/// thread at a time.
class stream_table final : public state_table {
public:
  static constexpr std::uint64_t k_streams_max_default = 2'000'000;
  /// Readers of the whole log see a deletion or trim for this long, or until this many bytes of
  /// later events follow.
  static constexpr std::uint64_t k_event_age_ms = 7 * 86'400'000;
  static constexpr std::uint64_t k_event_bytes_max = std::uint64_t{64} << 20U;

  explicit stream_table(table_list& tables);

  [[nodiscard]] const applied_point& applied() const { return applied_; }
  /// The cluster version whose rules apply. Never falls. Above 2, every member knows that version.
  [[nodiscard]] std::uint64_t rules() const { return rules_; }
  [[nodiscard]] const retention_clock& clock() const { return clock_; }
  /// What was appended to streams with limits, since loading.
  [[nodiscard]] std::uint64_t limited_records() const { return limited_records_; }
  [[nodiscard]] std::uint64_t limited_bytes() const { return limited_bytes_; }
  [[nodiscard]] const stream_index& index() const { return index_; }
  [[nodiscard]] const topic_table& topics() const { return topics_; }
  [[nodiscard]] const floor_steps& steps() const { return steps_; }
  [[nodiscard]] const fork_table& forks() const { return forks_; }
  [[nodiscard]] fork_table& forks() { return forks_; }
  [[nodiscard]] const expiry_queue& expiries() const { return expiries_; }
  [[nodiscard]] expiry_queue& expiries() { return expiries_; }

  /// Null: there is none.
  [[nodiscard]] const stream_row* find(std::string_view name) const { return index_.find(name); }
  [[nodiscard]] const stream_row* find(std::uint64_t id) const { return index_.find(id); }
  [[nodiscard]] std::uint64_t size() const { return index_.size(); }
  [[nodiscard]] subject_id owner_of(const stream_row& s) const { return owners_.of(s.id); }
  [[nodiscard]] std::uint64_t held_by(subject_id who) const {
    return owners_.shares().held_by(who);
  }
  /// With the names that forks hold.
  [[nodiscard]] std::uint64_t name_count() const { return size() + forks_.held_count(); }
  [[nodiscard]] std::uint64_t streams_max() const { return streams_max_; }
  [[nodiscard]] std::uint64_t last_id() const { return last_id_; }
  /// False: no client's record was ever stored. A deleted stream counts as one that had records.
  /// Looks at each stream while all are empty.
  [[nodiscard]] bool is_used() const;
  /// False: no stream has a `max_record_bytes`.
  [[nodiscard]] bool may_limit_records() const { return may_limit_records_; }
  /// False: no stream has a retention of its own.
  [[nodiscard]] bool may_have_retention() const { return may_have_retention_; }
  [[nodiscard]] append_outcome too_many_streams() const;
  /// Why `who` may not create `more` streams where `used` exist; nothing if it may.
  [[nodiscard]] std::optional<append_outcome> refuse(subject_id who, std::uint64_t more,
                                                     std::uint64_t used) const;

  /// Where the live records start. Never falls.
  [[nodiscard]] storage::run_floor floor_of(const stream_row& s) const;
  /// The same for the runs of storage::k_event_stream.
  [[nodiscard]] storage::run_floor floor_of_events() const;

  /// The topic whose partition 0 is this stream.
  [[nodiscard]] topic_info topic_of(const stream_row& first) const;
  /// In the order of their numbers, starting with `first`.
  [[nodiscard]] std::vector<const stream_row*> partitions_of(const stream_row& first) const;
  /// Of the topic that has this partition. Null: no Kafka client has created or changed it.
  [[nodiscard]] const v1::TopicRow* topic_row_of(const stream_row& s) const;

  /// These two enclose the changes of each entry. Call the second also after loading.
  void begin_entry(const raft::entry& e);
  /// `kept_from`: see removal_table::lowest_position().
  void end_entry(record_offset expired_below, record_offset kept_from);
  void follow(const log_control& control);

  /// With the usual settings, and the next id or one that break_table has reserved.
  /// @pre the name is new.
  stream_row& add(std::string_view name, subject_id owner, std::uint64_t reserved_id = 0);
  /// Do not keep the result beyond the entry that is being applied.
  stream_row& edit(const stream_row& s) { return index_.edit(s); }
  /// See stream_index.
  void measure(const stream_row& s) { index_.measure(s); }
  /// Returns false if it has these settings already.
  bool configure(const stream_row& s, const stream_settings& settings);
  /// While it is counted, its limits by size do not move its floor. @pre it has limits.
  void set_counted(const stream_row& s, bool is_counted) {
    s.limited->is_counted = is_counted;
    steps_.remove(s.id);
  }
  /// Notes an append of `count` records, after which the stream has had `total_bytes`.
  void grow(stream_row& s, std::uint64_t count, std::uint64_t total_bytes) {
    if (s.limited && !s.limited->is_counted) watch_size(s, total_bytes);
    if (s.limited) {
      limited_records_ += count;
      limited_bytes_ += total_bytes - s.total_bytes;
    }
    s.next_offset += count;
    s.total_bytes = total_bytes;
    s.last_append_ms = applied_.timestamp_ms;
    if (s.limited) watch_age(s);
  }
  void erase(const stream_row& s);
  /// Decides whether the topic is spared. @pre it has 1 to k_partitions_max partitions.
  void put_topic(std::uint64_t stream_id, v1::TopicRow row);
  /// See topic_table.
  void spare_stream(std::uint64_t id, std::optional<std::uint64_t> from) {
    topics_.spare_stream(id, from);
  }
  void set_streams_max(std::uint64_t count) { streams_max_ = count; }
  /// The next id will be above this one.
  void skip_ids(std::uint64_t last) { last_id_ = std::max(last_id_, last); }
  /// Counts a run of storage::k_event_stream. Returns the bytes of those before it.
  std::uint64_t add_event(std::uint64_t bytes) {
    return std::exchange(event_bytes_, event_bytes_ + bytes);
  }

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += index_.memory_bytes();
  }
  void mark_all_changed() override { index_.mark_all_changed(); }
  void take_slice(state_rows& to) override { index_.take_slice(to); }
  bool restore(row_type type, std::uint64_t id, std::string_view body) override;
  status finish_restore() override { return index_.finish_restore(); }
  /// Completes a loaded stream with the settings that the rows of another table have.
  void restore_settings(const stream_row& s, const stream_settings& settings) {
    keep_settings(const_cast<stream_row&>(s), settings);  // its own row stays as it is
  }

private:
  friend class head_rows;

  void keep_settings(stream_row& s, const stream_settings& settings);
  void watch_age(const stream_row& s);
  void watch_size(const stream_row& s, std::uint64_t total_bytes);

  // head_rows saves these.
  applied_point applied_;
  std::uint64_t rules_ = proto::k_cluster_version_restore;  // versions 1 and 2 have the same
  std::uint64_t last_id_ = 0;
  std::uint64_t limited_records_ = 0;
  std::uint64_t limited_bytes_ = 0;
  std::uint64_t event_bytes_ = 0;  // of all events, live or not
  std::uint64_t streams_max_ = k_streams_max_default;
  retention_clock clock_;

  stream_index index_;
  row_owners owners_;  // held names too
  topic_table topics_;
  floor_steps steps_;
  fork_table forks_;
  expiry_queue expiries_;
  settings_pool shared_settings_;
  bool may_limit_records_ = false;
  bool may_have_retention_ = false;
};

}  // namespace cairn::actors
