#pragma once
// Finds and repairs the damaged frames of one store.
//
// Repair uses the neighbouring frames and another replica's copy: committed entries with the same
// index are the same everywhere. A frame is identical on every replica except for per-file fields
// (identity and header checksum), so it is rewritten in place.
// docs/internals/adr/0026-damaged-frames-are-fetched.md.

#include "storage/files/env.hpp"
#include "storage/files/file_window.hpp"
#include "storage/segment/scan.hpp"
#include "storage/segment/segment.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

namespace cairn::storage {

/// Consecutive damaged entries of a store. The frames before and after them are good.
struct damaged_range {
  std::shared_ptr<segment> where;
  store_extent before;       ///< ends where the first damaged frame begins
  log_index end_index;       ///< of the first entry after the damage
  record_offset end_offset;  ///< of the first record after the damage
  std::uint64_t end_bytes = 0;
  /// Header of that entry; nothing at the end of the checked part.
  std::optional<frame_header> behind;
  /// No frame follows the damage: it ends at `end_bytes` or before.
  bool loose_end = false;
  /// Later entries may be uncommitted here, and so differ from those of other members.
  log_index committed{~std::uint64_t{0}};

  [[nodiscard]] log_index first_index() const { return before.next_index; }
  [[nodiscard]] record_offset first_offset() const { return before.next_offset; }
  [[nodiscard]] bool done() const { return first_index() == end_index; }
};

/// The part of a segment to check: everything up to `extent`. Only its end_bytes, frames,
/// next_index and next_offset are used.
struct check_limit {
  store_extent extent;
  bool exact_end = true;  ///< the last frame ends at extent.end_bytes, not before
};

/// Reads the published part of a segment from front to back, a piece at a time. May run on any
/// thread while others read and write. Prevents the segment's files from being recycled.
class segment_check {
public:
  static constexpr std::size_t k_damage_max = 1024;

  segment_check(std::shared_ptr<segment> where, std::unique_ptr<file> store,
                const check_limit& limit);

  /// See file_window::bypass_cache().
  void bypass_cache() { bytes_.bypass_cache(); }

  /// Reads about `bytes_max` more, at least one frame. Returns true at the end. Read errors count
  /// as damage.
  [[nodiscard]] bool step(std::uint64_t bytes_max);

  /// The damage found so far, ascending. At most k_damage_max ranges; the next check finds the
  /// rest.
  [[nodiscard]] const std::vector<damaged_range>& damage() const { return damage_; }
  /// The correct index entries, if there is no damage.
  [[nodiscard]] const std::vector<index_entry>& entries() const { return entries_; }
  [[nodiscard]] std::uint64_t read_bytes() const { return at_.end_bytes; }
  [[nodiscard]] const std::shared_ptr<segment>& where() const { return where_; }
  /// After the last entry that is checked.
  [[nodiscard]] log_index end_index() const { return end_.next_index; }

private:
  [[nodiscard]] std::optional<frame_header> good_frame(std::uint64_t position);
  void pass_damage();
  void add(const frame_header& frame);

  std::shared_ptr<segment> where_;
  std::unique_ptr<file> store_;
  const store_extent end_;
  const bool exact_end_;
  file_window bytes_;
  store_extent at_;
  std::vector<index_entry> entries_;
  std::vector<damaged_range> damage_;
};

/// Builds an index for the first `count` frames of a damaged segment. Entries of damaged frames
/// point to the damage, so only reads of those frames fail.
[[nodiscard]] std::vector<index_entry> index_around_damage(env& env, segment& target,
                                                           std::uint64_t count);

/// Overwrites the first frames of `range` with `entries`, and advances `range` past them. Durable
/// on return.
/// invalid_argument: they do not fit between the good frames, or contradict what remains of the
/// damaged ones. offset_trimmed: the segment has been removed. io_error, disk_full: the frames are
/// still damaged.
[[nodiscard]] status replace_frames(env& env, damaged_range& range,
                                    std::span<const frame_input> entries);

/// Rewrites a damaged file header from memory; recreates a missing sealed store with just its
/// header. Returns true if it made a change, which is then durable.
[[nodiscard]] bool restore_store_header(env& env, segment& part);

}  // namespace cairn::storage
