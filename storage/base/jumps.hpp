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

/// A stored position is *inside* a jump if it is after its `begin`, and before its `end`. Both ends
/// mean the same place.
///
/// Clients see each jump as a *gap* of the same length, and a position within it is refused. A
/// jump `from_stable` has its gap at the stable position, so the *tail* from there to `begin` is
/// shown at the jump's end. For a jump from 10 to 1000, with the stable position 7:
///
///     stored   6 |            7    8    9 | 10 to 999 skipped | 1000
///     shown    6 | the gap  997  998  999                     | 1000
///
/// Readers may continue at 7 or at 997, and are refused at 8 to 996. Each jump moves the positions
/// that were shown before it, so a tail may contain earlier gaps.
///
/// Invariant: the jumps rise, and do not overlap. A value.
struct log_jumps {
  struct jump {
    record_offset begin;  ///< the old end; 0 after a restore
    record_offset end;
    shown_position stable{};  ///< as it was shown before this jump
    bool from_stable = false;

    [[nodiscard]] std::uint64_t length() const { return end.since(begin); }
    [[nodiscard]] std::uint64_t gap_begin() const {
      return from_stable ? stable.value() : begin.value();
    }
    [[nodiscard]] bool has_in_gap(std::uint64_t position) const {
      return gap_begin() < position && position < gap_begin() + length();
    }
    /// Where a position after the gap's begin is shown after this jump.
    [[nodiscard]] std::uint64_t moved(std::uint64_t position) const {
      if (gap_begin() == begin.value() || position >= end.value()) return position;
      return std::min(position + length(), end.value());
    }
    /// The inverse. Other positions stay.
    [[nodiscard]] std::uint64_t moved_back(std::uint64_t position) const {
      const bool is_in_tail = gap_begin() + length() <= position && position < end.value();
      return is_in_tail ? position - length() : position;
    }
  };
  std::vector<jump> all{};

  /// Adds the newest jump. All three positions are stored ones.
  void add(record_offset begin, record_offset end, record_offset stable, bool from_stable) {
    all.push_back({begin, end, shown(std::min(stable, begin)), from_stable});
  }

  [[nodiscard]] bool has_restore() const { return !all.empty() && all[0].begin == record_offset{}; }

  /// The position that clients see for a record or a command.
  [[nodiscard]] shown_position shown(record_offset position) const {
    std::uint64_t at = position.value();
    for (const jump& one : all) {
      if (at >= one.gap_begin()) at = one.moved(at);
    }
    return shown_position(at);
  }
  /// Likewise for a limit between two records, which may be inside a jump. A limit at a stable
  /// position keeps its number: in the example above, 7 is shown as 7, and not as 997.
  [[nodiscard]] shown_position shown_limit(record_offset position) const {
    std::uint64_t at = before(position).value();
    for (const jump& one : all) {
      if (at > one.gap_begin()) at = one.moved(at);
    }
    return shown_position(at);
  }
  /// Nothing if the position is in a gap, and so must be refused.
  [[nodiscard]] std::optional<record_offset> stored(shown_position position) const {
    std::uint64_t at = position.value();
    for (auto one = all.rbegin(); one != all.rend(); ++one) {
      if (one->has_in_gap(at)) return std::nullopt;
      at = one->moved_back(at);
    }
    return record_offset(at);
  }
  /// From where a reader must revert and read again, even if it has missed several breaks. Nothing
  /// if its position is from before a restore: only the backup can place that.
  [[nodiscard]] std::optional<shown_position> resume_position(shown_position position) const {
    for (const jump& one : all) {
      if (!one.has_in_gap(position.value())) continue;
      if (one.begin == record_offset{}) return std::nullopt;
      position = one.stable;
    }
    // It is in a gap that a later jump has moved. No cluster has shown such a position.
    for (auto one = all.rbegin(); one != all.rend() && !stored(position); ++one)
      position = std::min(position, one->stable);
    return position;
  }

  // The remaining functions are about stored positions.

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
