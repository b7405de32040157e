// What Kafka clients have said about streams: partitions and settings. A part of stream_state.
#pragma once

#include "actors/raft/types.hpp"
#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"
#include "proto/topics.hpp"

#include <map>
#include <set>

namespace cairn::actors {

class stream_state;

/// False: applying this entry makes no stream spared.
[[nodiscard]] bool may_spare(const raft::entry& e, const stream_state& state);

/// Invariant, kept by stream_state: all partitions of a topic exist, with the same settings. Pure.
/// Owner: one thread at a time; rows are immutable, and may be shared with other threads.
class topic_table final : public state_table {
public:
  using row_ptr = std::shared_ptr<const v1::TopicRow>;
  using by_stream_id = std::map<std::uint64_t, row_ptr>;

  [[nodiscard]] const by_stream_id& all() const { return rows_; }
  /// Null: the stream has no row.
  [[nodiscard]] row_ptr find(std::uint64_t stream_id) const;
  /// The row of the topic that has this partition, or null.
  [[nodiscard]] row_ptr row_of(const stream_state& state, std::string_view stream) const;
  [[nodiscard]] std::uint32_t partitions_of(std::uint64_t stream_id) const;

  /// The cluster's retention spares the topics that are proto::is_compact_only(), and the streams
  /// of spare_stream(). Such a stream keeps the first position that the log had when it became
  /// spared. Nothing: it is not spared.
  [[nodiscard]] std::optional<std::uint64_t> spared_from(std::uint64_t stream_id) const;
  [[nodiscard]] bool spares_any() const { return !spared_floors_.empty(); }
  /// The lowest of `first_position` and all spared_from().
  [[nodiscard]] record_offset dead_below(record_offset first_position) const;

  /// Decides whether the topic is spared. @pre it has 1 to k_partitions_max partitions in `state`.
  void put(const stream_state& state, std::uint64_t stream_id, v1::TopicRow row);
  /// For the start of k_cluster_version_settings: decides that for the existing topics.
  void spare_existing(const stream_state& state);
  /// For compaction_table, which has the row that says so. Without `from`, it ends that.
  void spare_stream(std::uint64_t stream_id, std::optional<std::uint64_t> from);
  void remove(std::uint64_t stream_id);

  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from) override;

private:
  /// False: one of its streams was spared already.
  bool add_spared(const v1::TopicRow& row);

  by_stream_id rows_;
  std::map<std::uint64_t, std::uint64_t> spared_;          // what the rows say, by stream id
  std::map<std::uint64_t, std::uint64_t> spared_streams_;  // a stream in both has the same value
  std::multiset<std::uint64_t> spared_floors_;             // the values of both
  std::set<std::uint64_t> changed_;
  row_sweep<std::uint64_t> sweep_;
};

}  // namespace cairn::actors
