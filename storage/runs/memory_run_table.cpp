#include "storage/runs/run_table.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

namespace cairn::storage {

// Only readers update this index, so a node without readers does not pay for it.
struct memory_run_table::by_stream {
  std::mutex mutex;  // guards the rest; locked before the table's
  boost::unordered_flat_map<std::uint64_t, boost::container::small_vector<std::uint32_t, 2>> rows;
  std::atomic<std::uint32_t> count = 0;
};

memory_run_table::memory_run_table(std::uint64_t first_position)
    : run_table(first_position), by_stream_(std::make_unique<by_stream>()) {}

memory_run_table::~memory_run_table() = default;

void memory_run_table::add(std::span<const run> runs) {
  const std::lock_guard lock(mutex_);
  for (const run& r : runs) {
    by_time_ = by_time_ && (size_ == 0 || chunks_.back().back().time_ms <= r.time_ms);
    if (size_++ % k_chunk_runs == 0) chunks_.emplace_back().reserve(k_chunk_runs);
    chunks_.back().push_back(r);
  }
}

status memory_run_table::find(std::uint64_t stream, const run_floor& from, std::size_t count_max,
                              bool cached_only, std::vector<run>& to) const {
  std::unique_lock lock(mutex_);
  const std::size_t end = size_;
  if (cached_only && end > by_stream_->count + k_quick_runs_max)
    return error{errc::would_block, "indexing the newest runs may be slow"};
  lock.unlock();
  const std::lock_guard index_lock(by_stream_->mutex);
  for (std::uint32_t row = by_stream_->count; row < end; by_stream_->count = row) {
    lock.lock();
    const run* const chunk = chunks_[row / k_chunk_runs].data();  // runs never move or change
    lock.unlock();
    do {
      by_stream_->rows[chunk[row % k_chunk_runs].stream].push_back(row);
    } while (++row < end && row % k_chunk_runs != 0);
  }
  lock.lock();
  const auto found = by_stream_->rows.find(stream);
  if (found == by_stream_->rows.end()) return {};
  const auto& rows = found->second;
  auto row = std::partition_point(rows.begin(), rows.end(),
                                  [&](std::uint32_t i) { return !from.keeps((*this)[i]); });
  for (; row != rows.end() && count_max > 0; ++row, --count_max)
    to.push_back((*this)[*row]);
  return {};
}

status memory_run_table::scan(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
                              bool, std::vector<run>& to) const {
  collect(position, time_ms, count_max, false, to);
  return {};
}

status memory_run_table::scan_rows(std::uint64_t position, std::size_t count_max,
                                   std::vector<run>& to) const {
  collect(position, 0, count_max, true, to);
  return {};
}

void memory_run_table::collect(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
                               bool with_gaps, std::vector<run>& to) const {
  const std::lock_guard lock(mutex_);
  const auto is_before = [&](const run& r) {
    return r.end_position() <= position || (by_time_ && r.time_ms < time_ms);
  };
  const auto chunk = std::ranges::partition_point(
      chunks_, [&](const auto& runs) { return is_before(runs.back()); });
  if (chunk == chunks_.end()) return;
  auto row =
      static_cast<std::size_t>(chunk - chunks_.begin()) * k_chunk_runs +
      static_cast<std::size_t>(std::ranges::partition_point(*chunk, is_before) - chunk->begin());
  for (; row < size_ && count_max > 0; ++row) {
    if ((*this)[row].time_ms < time_ms || (!with_gaps && (*this)[row].is_gap())) continue;
    to.push_back((*this)[row]);
    --count_max;
  }
}

}  // namespace cairn::storage
