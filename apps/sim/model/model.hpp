// What the streams must contain. A naive second implementation of the applied state: it keeps every
// record in memory, and knows no runs, checkpoints or cleaning.
#pragma once

#include "actors/raft/types.hpp"
#include "apps/sim/model/transaction_book.hpp"
#include "proto/cluster_version.hpp"
#include "proto/command.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <set>

namespace cairn::sim {

/// The streams of the Durable Streams protocol. Other clients do not use them.
inline constexpr std::array<std::string_view, 4> k_durable_names{"d/0", "d/1", "d/2", "d/3"};

struct model_record {
  std::string stream;
  std::uint64_t offset = 0;
  std::uint64_t position = 0;
  std::uint64_t value = 0;
  unix_ms time_ms = 0;

  bool operator==(const model_record&) const = default;
};

class model {
public:
  struct stream {
    std::vector<model_record> records;
    std::uint64_t lowest = 0;
    std::uint64_t own_lowest = 0;  ///< without the cluster's retention, and without its deletion
    stream_settings settings;
    unix_ms active_ms = 0;
    log_index configured;  ///< the last entry that may have changed the settings
    stream_fates fates;
    bool is_counted = false;  ///< see `counting`

    // Only for k_durable_names.
    std::string name;
    durable_info durable;
    std::string last_seq;
    std::optional<proto::append_identity> producer;  ///< the last append of its only producer

    /// Only for topics: the epoch and next number of each producer.
    std::map<hash128, std::pair<std::uint64_t, std::uint64_t>> batch_producers;
    std::string cleanup_policy;

    /// Its next offset when the log ended there.
    [[nodiscard]] std::uint64_t offset_at(std::uint64_t position) const {
      return static_cast<std::uint64_t>(
          std::ranges::lower_bound(records, position, {}, &model_record::position) -
          records.begin());
    }
  };
  struct topic {
    std::uint32_t partitions = 0;  ///< 0: it does not exist
    std::uint64_t revision = 0;
  };
  /// What the real state has made of a write, where the leader counts for `retention_records`.
  struct counting {
    std::set<std::uint64_t> streams;  ///< only a count applies their limit, from this write on
    // If the write is a count that was accepted.
    std::uint64_t stream_id = 0;
    std::uint64_t before_offset = 0;
  };
  /// Sees the model between the writes of an entry.
  struct observer {
    virtual ~observer() = default;
    virtual void before_write(const proto::command& c, std::uint64_t position) = 0;
    virtual void after_write(std::uint64_t position) = 0;
  };

  model();
  /// It must outlive the last apply().
  void set_observer(observer* to) { observer_ = to; }
  /// For a write that is not applied yet. Without it, no stream is counted.
  void foresee(std::uint64_t position, counting what) { foreseen_[position] = std::move(what); }
  /// Applies the next committed entry.
  void apply(const raft::entry& e);

  [[nodiscard]] log_index applied() const { return applied_; }
  /// Also finds deleted streams. Null: no stream ever had this id.
  [[nodiscard]] const stream* find(std::uint64_t id) const;
  /// Null: it does not exist now.
  [[nodiscard]] const stream* find(const std::string& name) const;
  /// For the rounds of compaction, which the model does not plan itself.
  [[nodiscard]] stream_fates& fates_of(std::uint64_t id) { return streams_.at(id).fates; }
  [[nodiscard]] const transaction_book& transactions() const { return transactions_; }
  [[nodiscard]] bool has_gap_rules() const { return rules_ >= proto::k_cluster_version_gaps; }
  [[nodiscard]] bool has_condition_rules() const { return rules_ >= proto::k_cluster_version_undo; }
  [[nodiscard]] bool has_access_rules() const { return rules_ >= proto::k_cluster_version_access; }
  /// By id, with the deleted ones.
  [[nodiscard]] const std::map<std::uint64_t, stream>& streams() const { return streams_; }
  /// The ids of the existing streams, by name.
  [[nodiscard]] const std::map<std::string, std::uint64_t>& ids() const { return ids_; }
  /// Null: it was never stored.
  [[nodiscard]] const model_record* find_value(std::uint64_t value) const;
  /// All from the lowest offsets on, even those that are gaps now. In the order of the log.
  [[nodiscard]] std::vector<model_record> live_records() const;
  /// True if a live record has one of the positions [begin, end); by default also a gap.
  [[nodiscard]] bool has_live(std::uint64_t begin, std::uint64_t end, bool or_gap = true) const;
  /// Of the cluster's retention.
  [[nodiscard]] std::uint64_t first_position() const { return first_position_; }
  /// True if a stream of this name was deleted, and a fork still descends from it.
  [[nodiscard]] bool is_held(std::string_view name) const;
  [[nodiscard]] topic topic_of(std::string_view name) const;
  /// The record that a Kafka producer has stored at this position. Null: there is none.
  [[nodiscard]] const model_record* find_in_topics(std::uint64_t position) const;

private:
  void apply_kafka(const proto::command& c, std::uint64_t position, unix_ms time_ms);
  void append_batch(const proto::command& c, std::uint64_t position, unix_ms time_ms);
  void apply_durable(const proto::command& c, std::uint64_t position, unix_ms time_ms);
  [[nodiscard]] bool may_create(const proto::command& c) const;
  [[nodiscard]] bool may_append(const stream& s, const proto::command& c) const;
  [[nodiscard]] bool has_expired(const stream& s, unix_ms at_ms) const;
  void append(const std::vector<proto::command>& write, std::uint64_t position, unix_ms time_ms);
  [[nodiscard]] bool misses(const proto::command& c) const;
  void manage(const proto::command& c, unix_ms time_ms);
  stream& open(std::string_view name, unix_ms time_ms);
  void follow_counting(std::uint64_t position);
  void expire(stream& s) const;

  observer* observer_ = nullptr;
  log_index applied_;
  term_id term_;
  unix_ms term_start_ms_ = 0;
  std::set<std::pair<std::string, hash128>> produced_to_;  // by Kafka producers; outlives streams
  std::map<std::uint64_t, stream> streams_;
  std::map<std::string, std::uint64_t> ids_;
  std::map<std::uint64_t, model_record> by_value_;
  std::map<std::string, topic> topics_;
  std::map<std::uint64_t, model_record> topic_records_;  // by position
  transaction_book transactions_;
  std::map<std::uint64_t, counting> foreseen_;  // by position
  std::set<hash128> keys_;
  std::map<hash128, std::pair<std::uint64_t, std::uint64_t>> producers_;  // epoch, number
  std::uint64_t rules_ = 0;
  std::uint64_t last_id_ = 0;
  std::uint64_t first_position_ = 0;
  unix_ms settled_ms_ = 0;
};

}  // namespace cairn::sim
