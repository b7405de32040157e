// The Kafka producers that have written to each stream, for DescribeProducers. identity_table has
// only their hashes. A part of stream_state.
#pragma once

#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"
#include "storage/base/ids.hpp"

#include <map>
#include <set>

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

  /// In the order of their last batches.
  [[nodiscard]] v1::RecentProducersRow of(std::uint64_t stream_id) const;
  void wrote(std::uint64_t stream_id, const producer& who);
  void remove(std::uint64_t stream_id);

  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_subkind subkind, std::uint64_t number, const std::string& body,
               varint_reader& from) override;

private:
  std::map<std::uint64_t, std::vector<producer>> lists_;
  std::size_t count_ = 0;  // in all lists
  std::set<std::uint64_t> changed_;
  row_sweep<std::uint64_t> sweep_;
};

}  // namespace cairn::actors
