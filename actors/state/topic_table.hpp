// What Kafka clients have said about streams: partitions and settings. A part of stream_state.
#pragma once

#include "actors/state/row_sweep.hpp"
#include "proto/topics.hpp"

#include <map>
#include <set>

namespace cairn::actors {

/// Invariant, kept by stream_state: all partitions of a topic exist, with the same settings. Pure.
/// Owner: one thread at a time; rows are immutable, and may be shared with other threads.
class topic_table {
public:
  using row_ptr = std::shared_ptr<const v1::TopicRow>;
  using by_stream_id = std::map<std::uint64_t, row_ptr>;

  [[nodiscard]] const by_stream_id& all() const { return rows_; }
  /// Null: the stream has no row.
  [[nodiscard]] row_ptr find(std::uint64_t stream_id) const;
  [[nodiscard]] std::uint32_t partitions_of(std::uint64_t stream_id) const;

  /// @pre it has 1 to k_partitions_max partitions.
  void put(std::uint64_t stream_id, v1::TopicRow row);
  void remove(std::uint64_t stream_id);

  /// See the functions of subscription_table with the same names.
  void mark_all_changed();
  void take_piece(state_rows& to);
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from);

private:
  by_stream_id rows_;
  std::set<std::uint64_t> changed_;
  row_sweep<std::uint64_t> sweep_;
};

}  // namespace cairn::actors
