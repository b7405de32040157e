// Sorts millions of objects without visiting them, so that an index can be built in its own order.
#pragma once

#include <algorithm>
#include <bit>
#include <cstdint>
#include <numeric>
#include <span>
#include <vector>

namespace cairn::actors {

template <class T>
struct numbered {
  std::uint64_t number;
  T* object;
};

/// Sorts by the bits of the numbers that are in `mask`. A radix sort in place, from the highest bit
/// that differs: it takes linear time, and is not stable.
template <class T>
void sort_by_number(std::span<numbered<T>> all, std::uint64_t mask = UINT64_MAX) {
  const auto key_of = [mask](const numbered<T>& one) { return one.number & mask; };
  if (all.size() <= 24) return void(std::ranges::sort(all, {}, key_of));
  std::uint64_t differing = 0;
  for (const numbered<T>& one : all)
    differing |= key_of(one) ^ key_of(all.front());
  if (differing == 0) return;
  const int width = 64 - std::countl_zero(differing);
  const int bits = std::min({width, 10, 62 - std::countl_zero(std::uint64_t{all.size()})});
  const std::size_t bins = std::size_t{1} << bits;
  const auto bin_of = [=](const auto& one) { return key_of(one) >> (width - bits) & (bins - 1); };
  std::vector<std::size_t> starts(bins + 1);
  for (const numbered<T>& one : all)
    ++starts[bin_of(one) + 1];
  std::partial_sum(starts.begin(), starts.end(), starts.begin());
  // Each swap puts one element into its bin for good. The other waits for the next round, so that
  // no swap has to wait for the memory of the one before.
  std::vector<std::size_t> next = starts;
  for (std::size_t left = all.size(); left > 0;) {
    for (std::size_t bin = 0; bin < bins; ++bin) {
      for (std::size_t i = next[bin], end = starts[bin + 1]; i < end; ++i, --left)
        std::swap(all[i], all[next[bin_of(all[i])]++]);
    }
  }
  for (std::size_t bin = 0; bin < bins && bits < width; ++bin)
    sort_by_number(all.subspan(starts[bin], starts[bin + 1] - starts[bin]), mask);
}

}  // namespace cairn::actors
