// The Kafka producers that have written to each stream, for DescribeProducers. identity_table has
// only their hashes.
#pragma once

#include "actors/state/rows/row_table.hpp"

namespace cairn::v1 {
class RecentProducersRow;
}  // namespace cairn::v1

namespace cairn::actors {

/// Only a new producer of the same stream makes it forget one. So a list never becomes empty, which
/// Flink would take for "all producers of the cluster".
///
/// Invariant: a list has 1 to k_stream_max producers. Pure. Owner: one thread at a time.
class recent_producers final : public state_table {
public:
  static constexpr unix_ms k_kept_ms = 86'400'000;
  static constexpr std::size_t k_stream_max = 1000;
  static constexpr std::size_t k_all_max = 500'000;  ///< besides one for each stream

  struct producer {
    std::int64_t id = 0;
    std::int32_t epoch = 0;
    std::int32_t last_sequence = 0;
    unix_ms last_ms = 0;
  };

  explicit recent_producers(table_list& tables)
      : state_table(tables), lists_(tables, row_subkind::recent_producers, state_part::streams) {}

  /// In the order of their last batches.
  [[nodiscard]] v1::RecentProducersRow of(std::uint64_t stream_id) const;
  void wrote(std::uint64_t stream_id, const producer& who);
  void remove(std::uint64_t stream_id);

  void count_memory(state_bytes& to) const override {
    to[state_part::streams] += count_ * sizeof(producer) * 3 / 2;  // lists have spare capacity
  }
  status finish_restore() override;

private:
  struct format {
    using rows = std::map<std::uint64_t, std::vector<producer>>;
    static std::string save(const std::vector<producer>& list);
    static bool load(std::uint64_t number, std::string_view body, std::vector<producer>& list);
  };

  row_table<format> lists_;
  std::size_t count_ = 0;  // in all lists
};

}  // namespace cairn::actors
