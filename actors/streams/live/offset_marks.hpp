// A set of offsets in streams. It takes one bit for each offset, or two bytes for each mark if that
// is less: in a compacted stream, few records may be spread over billions of offsets.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace cairn::actors {

/// Pure. Owner: one thread.
class offset_marks {
public:
  /// False: it was marked already.
  bool add(std::uint64_t stream, std::uint64_t offset) {
    block& marks = blocks_[{stream, offset / k_block_offsets}];
    const auto place = static_cast<std::uint16_t>(offset);
    if (has(marks, place)) return false;
    if (marks.size() == k_block_words) {
      set_bit(marks, place);
      return true;
    }
    ++words_;
    marks.insert(std::ranges::lower_bound(marks, place, std::greater{}), place);
    if (marks.size() < k_block_words) return true;
    for (const std::uint16_t one : std::exchange(marks, block(k_block_words)))
      set_bit(marks, one);
    return true;
  }

  [[nodiscard]] bool has(std::uint64_t stream, std::uint64_t offset) const {
    const auto found = blocks_.find({stream, offset / k_block_offsets});
    return found != blocks_.end() && has(found->second, static_cast<std::uint16_t>(offset));
  }
  /// About.
  [[nodiscard]] std::uint64_t memory_bytes() const { return 2 * words_ + 112 * blocks_.size(); }

private:
  static constexpr std::uint64_t k_block_offsets = 65'536;
  static constexpr std::size_t k_block_words = k_block_offsets / 16;
  /// With k_block_words, a bitmap. Otherwise the marked places, falling: they come in that order.
  using block = std::vector<std::uint16_t>;

  static void set_bit(block& marks, unsigned place) {
    marks[place / 16] |= static_cast<std::uint16_t>(1U << (place % 16));
  }
  static bool has(const block& marks, std::uint16_t place) {
    if (marks.size() == k_block_words) return (marks[place / 16U] & (1U << (place % 16U))) != 0;
    return std::ranges::binary_search(marks, place, std::greater{});
  }

  std::map<std::pair<std::uint64_t, std::uint64_t>, block> blocks_;
  std::uint64_t words_ = 0;
};

}  // namespace cairn::actors
