#include "storage/runs/run_table.hpp"

#include <boost/container/small_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <ranges>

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
    by_time_ = by_time_ && last_ms_ <= r.time_ms;
    last_ms_ = r.time_ms;
    oldest_ms_ = std::min(oldest_ms_, r.time_ms);
    runs_.push_back(r);
  }
}

std::uint64_t memory_run_table::oldest_ms() const {
  const std::lock_guard lock(mutex_);
  return oldest_ms_;
}

status memory_run_table::find(std::uint64_t stream, const run_floor& from, std::size_t count_max,
                              bool cached_only, std::vector<run>& to) const {
  std::unique_lock lock(mutex_);
  const std::size_t end = runs_.size();
  if (cached_only && end > by_stream_->count + k_quick_runs_max)
    return error{errc::would_block, "indexing the newest runs may be slow"};
  lock.unlock();
  const std::lock_guard index_lock(by_stream_->mutex);
  for (std::uint32_t row = by_stream_->count; row < end; by_stream_->count = row) {
    std::array<std::uint64_t, 256> streams;
    const std::size_t count = std::min(streams.size(), end - row);
    lock.lock();
    for (std::size_t i = 0; i < count; ++i)
      streams[i] = runs_.key_of(row + i, packed_runs::key::stream);
    lock.unlock();
    for (const std::uint64_t id : std::span(streams).first(count))
      by_stream_->rows[id].push_back(row++);
  }
  lock.lock();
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
  const auto is_before = [&](std::uint32_t i) {
    const run r = runs_[i];
    return r.end_position() <= position || (by_time_ && r.time_ms < time_ms);
  };
  const auto rows = std::views::iota(0U, static_cast<std::uint32_t>(runs_.size()));
  for (auto row = std::ranges::partition_point(rows, is_before); row != rows.end() && count_max > 0;
       ++row) {
    const run r = runs_[*row];
    if (r.time_ms < time_ms || (!with_gaps && r.is_gap())) continue;
    to.push_back(r);
    --count_max;
  }
}

}  // namespace cairn::storage
