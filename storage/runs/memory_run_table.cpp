#include "storage/runs/run_table.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

namespace cairn::storage {

// Only readers update this index, so a node without readers does not pay for it.
struct memory_run_table::by_stream {
  boost::unordered_flat_map<std::uint64_t, boost::container::small_vector<std::uint32_t, 2>> rows;
  std::uint32_t count = 0;
};

memory_run_table::memory_run_table(std::uint64_t first_position)
    : run_table(first_position), by_stream_(std::make_unique<by_stream>()) {}

memory_run_table::~memory_run_table() = default;

void memory_run_table::add(std::span<const run> runs) {
  const std::lock_guard lock(mutex_);
  for (const run& r : runs) {
    by_time_ = by_time_ && (runs_.empty() || runs_.back().time_ms <= r.time_ms);
    runs_.push_back(r);
  }
}

status memory_run_table::find(std::uint64_t stream, const run_floor& from, std::size_t count_max,
                              bool, std::vector<run>& to) const {
  const std::lock_guard lock(mutex_);
  for (auto& row = by_stream_->count; row < runs_.size(); ++row)
    by_stream_->rows[runs_[row].stream].push_back(row);
  const auto found = by_stream_->rows.find(stream);
  if (found == by_stream_->rows.end()) return {};
  const auto& rows = found->second;
  auto row = std::partition_point(rows.begin(), rows.end(),
                                  [&](std::uint32_t i) { return !from.keeps(runs_[i]); });
  for (; row != rows.end() && count_max > 0; ++row, --count_max)
    to.push_back(runs_[*row]);
  return {};
}

status memory_run_table::scan(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
                              bool, std::vector<run>& to) const {
  const std::lock_guard lock(mutex_);
  auto row = std::ranges::partition_point(runs_, [&](const run& r) {
    return r.position + r.count <= position || (by_time_ && r.time_ms < time_ms);
  });
  for (; row != runs_.end() && count_max > 0; ++row) {
    if (row->time_ms < time_ms) continue;
    to.push_back(*row);
    --count_max;
  }
  return {};
}

}  // namespace cairn::storage
