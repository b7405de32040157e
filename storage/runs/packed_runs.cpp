#include "storage/runs/packed_runs.hpp"

#include "storage/base/check.hpp"

#include <bit>
#include <cstring>
#include <numeric>

namespace cairn::storage {

static_assert(std::endian::native == std::endian::little && sizeof(run) <= UINT8_MAX);

packed_runs::chunk::chunk(std::span<const fields> rows) {
  std::vector<std::size_t> varying;
  varying.reserve(k_fields);
  for (std::size_t field = 0; field < k_fields; ++field) {
    std::uint64_t least = UINT64_MAX;
    std::uint64_t most = 0;
    for (const fields& row : rows) {
      least = std::min(least, row[field]);
      most = std::max(most, row[field]);
    }
    least_[field] = least;
    const int width = 8 - std::countl_zero(most - least) / 8;
    starts_[field + 1] = static_cast<std::uint8_t>(starts_[field] + width);
    if (width > 0) varying.push_back(field);
  }
  bytes_.resize(rows.size() * starts_.back() + sizeof(std::uint64_t));
  std::byte* to = bytes_.data();
  for (const fields& row : rows) {
    for (const std::size_t field : varying) {
      const std::uint64_t difference = row[field] - least_[field];
      std::memcpy(to + starts_[field], &difference, sizeof(difference));  // the next overlaps it
    }
    to += starts_.back();
  }
}

inline std::uint64_t packed_runs::chunk::get(std::size_t row, std::size_t field) const {
  const int width = starts_[field + 1] - starts_[field];
  if (width == 0) return least_[field];
  const auto word = load_le<std::uint64_t>(bytes_.data() + row * starts_.back() + starts_[field]);
  return least_[field] + (word & (UINT64_MAX >> (64 - 8 * width)));
}

packed_runs::packed_runs(std::span<const run> runs) {
  for (const run& r : runs)
    push_back(r);
  newest_.shrink_to_fit();
}

std::uint64_t packed_runs::memory_bytes() const {
  std::uint64_t bytes = chunks_.capacity() * sizeof(chunk) + newest_.capacity() * sizeof(fields);
  for (const chunk& one : chunks_)
    bytes += one.size_bytes();
  return bytes;
}

void packed_runs::push_back(const run& r) {
  fields row;
  std::memcpy(row.data(), &r, sizeof(run));
  row[offsetof(run, checksum) / sizeof(std::uint64_t)] = r.checksum;  // without its padding
  newest_.push_back(row);
  if (newest_.size() < k_chunk_runs) return;
  chunks_.emplace_back(newest_);
  newest_.clear();
}

run packed_runs::operator[](std::size_t i) const {
  if (i / k_chunk_runs == chunks_.size()) return std::bit_cast<run>(newest_[i % k_chunk_runs]);
  const chunk& packed = chunks_[i / k_chunk_runs];
  fields row;
#pragma GCC unroll 32
  for (std::size_t field = 0; field < k_fields; ++field)
    row[field] = packed.get(i % k_chunk_runs, field);
  return std::bit_cast<run>(row);
}

std::uint64_t packed_runs::key_of(std::size_t i, key field) const {
  const auto place = static_cast<std::size_t>(field);
  if (i / k_chunk_runs == chunks_.size()) return newest_[i % k_chunk_runs][place];
  return chunks_[i / k_chunk_runs].get(i % k_chunk_runs, place);
}

std::vector<run> packed_runs::slice(std::size_t first, std::size_t count_max) const {
  std::vector<run> runs;
  for (std::size_t i = first; i < size() && runs.size() < count_max; ++i)
    runs.push_back((*this)[i]);
  return runs;
}

// A radix sort, which is several times faster than comparing.
[[gnu::flatten]] std::vector<std::uint32_t> packed_runs::order_by(key field) const {
  CAIRN_CHECK(size() <= UINT32_MAX, "a table has {} rows", size());
  std::vector<std::uint32_t> order(size());
  std::iota(order.begin(), order.end(), 0U);
  const std::uint64_t first = empty() ? 0 : key_of(0, field);
  std::uint64_t differing = 0;
  for (const std::uint32_t i : order)
    differing |= key_of(i, field) ^ first;
  std::vector<std::uint32_t> sorted;
  for (unsigned shift = 0; shift < 64; shift += 8) {
    const auto digit_of = [shift](std::uint64_t value) { return value >> shift & 0xffU; };
    if (digit_of(differing) == 0) continue;
    std::array<std::uint32_t, 256> places{};
    for (std::size_t i = 0; i < order.size(); ++i)
      ++places[digit_of(key_of(i, field))];
    std::exclusive_scan(places.begin(), places.end(), places.begin(), 0U);
    sorted.resize(order.size());
    for (const std::uint32_t i : order)
      sorted[places[digit_of(key_of(i, field))]++] = i;
    order.swap(sorted);
  }
  return order;
}

}  // namespace cairn::storage
