// What Kafka clients have said about streams: partitions and settings.
#pragma once

#include "actors/state/rows/row_table.hpp"
#include "proto/topics.hpp"

namespace cairn::actors {

/// Invariant, kept by the rules: all partitions of a topic exist, with the same settings. Pure.
/// Owner: one thread at a time; rows are immutable, and may be shared with other threads.
class topic_table final : public state_table {
public:
  using row_ptr = std::shared_ptr<const v1::TopicRow>;
  using by_stream_id = std::map<std::uint64_t, row_ptr>;

  explicit topic_table(table_list& tables)
      : state_table(tables), rows_(tables, row_subkind::topic, state_part::streams) {}

  [[nodiscard]] const by_stream_id& all() const { return rows_.all(); }
  /// Null: the stream has no row.
  [[nodiscard]] row_ptr find(std::uint64_t stream_id) const;
  [[nodiscard]] std::uint32_t partitions_of(std::uint64_t stream_id) const;

  /// The cluster's retention spares the topics that are proto::is_compact_only(), and the streams
  /// of spare_stream(). Such a stream keeps the first position that the log had when it became
  /// spared. Nothing: it is not spared.
  [[nodiscard]] std::optional<std::uint64_t> spared_from(std::uint64_t stream_id) const;
  [[nodiscard]] bool spares_any() const { return !spared_floors_.empty(); }
  /// The lowest of `first_position` and all spared_from().
  [[nodiscard]] record_offset dead_below(record_offset first_position) const;

  /// @pre it has 1 to k_partitions_max partitions, and says which are spared.
  void put(std::uint64_t stream_id, v1::TopicRow row);
  /// For compaction_table, which has the row that says so. Without `from`, it ends that.
  void spare_stream(std::uint64_t stream_id, std::optional<std::uint64_t> from);
  void remove(std::uint64_t stream_id);

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += spared_floors_.size() * (k_node_bytes<decltype(spared_floors_)> +
                                                        k_node_bytes<decltype(spared_)>);
  }
  status finish_restore() override;

private:
  struct format {
    using rows = by_stream_id;
    static std::string save(const row_ptr& row);
    static bool load(std::uint64_t number, std::string_view body, row_ptr& row);
    static std::uint64_t heap_bytes(std::uint64_t /*number*/, const row_ptr& row) {
      return proto::message_bytes(*row);
    }
  };

  /// False: one of its streams was spared already.
  bool add_spared(const v1::TopicRow& row);

  row_table<format> rows_;
  std::map<std::uint64_t, std::uint64_t> spared_;          // what the rows say, by stream id
  std::map<std::uint64_t, std::uint64_t> spared_streams_;  // a stream in both has the same value
  std::multiset<std::uint64_t> spared_floors_;             // the values of both
};

}  // namespace cairn::actors
