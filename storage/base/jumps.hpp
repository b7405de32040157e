// The positions that the log has skipped at its breaks. Clients may hold such a position from a
// cluster that is gone. See docs/internals/adr/0107-breaks.md.
#pragma once

#include "storage/base/ids.hpp"

#include <algorithm>
#include <optional>
#include <vector>

namespace cairn {

/// Far more than a cluster uses between two backups, of positions or of stream ids.
inline constexpr std::uint64_t k_break_distance_min = std::uint64_t{1} << 35U;

/// An entry counts its positions in 32 bits, so a jump takes several *steps*. Each is an entry of
/// its own, and has more positions than an entry can have records.
inline constexpr std::uint64_t k_jump_step_min = std::uint64_t{1} << 28U;
inline constexpr std::uint64_t k_jump_step_max = UINT32_MAX;

/// The size of the next step. @pre position < target
[[nodiscard]] constexpr std::uint64_t jump_step(std::uint64_t position, std::uint64_t target) {
  return std::clamp(target - position, k_jump_step_min, k_jump_step_max);
}

/// Where a jump ends, at least. `seed` keeps two clusters that continue one log apart.
[[nodiscard]] constexpr std::uint64_t jump_target(std::uint64_t old_end, std::uint64_t seed) {
  return old_end + k_break_distance_min + 1 + seed % (k_break_distance_min / 2);
}

/// For counters: the positions of an entry, unless it is a step.
[[nodiscard]] constexpr std::uint64_t positions_in_use(std::uint64_t of_entry) {
  return of_entry < k_jump_step_min ? of_entry : 0;
}

/// A position is *inside* a jump if it is after its `begin`, and before its `end`. Both ends mean
/// the same place. Invariant: the jumps rise, and do not overlap. A value.
struct log_jumps {
  struct jump {
    record_offset begin;  ///< the old end; 0 after a restore
    record_offset end;
  };
  std::vector<jump> all{};

  [[nodiscard]] std::optional<jump> around(record_offset position) const {
    for (const jump& one : all) {
      if (one.begin < position && position < one.end) return one;
    }
    return std::nullopt;
  }
  // These two return a position that is not inside, and has the same records before it.
  [[nodiscard]] record_offset before(record_offset position) const {
    const auto one = around(position);
    return one ? one->begin : position;
  }
  [[nodiscard]] record_offset after(record_offset position) const {
    const auto one = around(position);
    return one ? one->end : position;
  }
  /// The lowest such position. A reader at a jump's start has lost nothing to a limit at its end.
  [[nodiscard]] record_offset lowest(record_offset position) const {
    for (auto one = all.rbegin(); one != all.rend(); ++one) {
      if (one->begin < position && position <= one->end) position = one->begin;
    }
    return position;
  }
  /// How many positions in [from, to) were not skipped. 0 if `to` is lower.
  [[nodiscard]] std::uint64_t distance(record_offset from, record_offset to) const {
    if (to <= from) return 0;
    std::uint64_t count = to.since(from);
    for (const jump& one : all)
      count -= std::clamp(one.end, from, to).since(std::clamp(one.begin, from, to));
    return count;
  }
  /// The position with this distance to `end`, or 0.
  [[nodiscard]] record_offset back_from(record_offset end, std::uint64_t count) const {
    for (auto one = all.rbegin(); one != all.rend(); ++one) {
      if (one->end > end) continue;
      if (count <= end.since(one->end)) break;
      count -= end.since(one->end);
      end = one->begin;
    }
    return record_offset(end.value() - std::min(end.value(), count));
  }
};

}  // namespace cairn
