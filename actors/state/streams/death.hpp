// Which runs an entry may have killed, so that a node need not measure all its tables again. Not
// replicated, and not saved. Each type here may include too much, but never too little.
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

namespace cairn::actors {

/// Some stream ids, in constant space. Ids rise, so it tells old streams from new ones.
struct stream_filter {
  std::uint64_t lowest = UINT64_MAX;
  std::uint64_t highest = 0;
  std::uint64_t bits = 0;

  [[nodiscard]] static stream_filter all() { return {0, UINT64_MAX, UINT64_MAX}; }
  [[nodiscard]] static stream_filter of(std::uint64_t id) {
    return {id, id, std::uint64_t{1} << id % 64};
  }

  void add(const stream_filter& more) {
    *this = {std::min(lowest, more.lowest), std::max(highest, more.highest), bits | more.bits};
  }
  [[nodiscard]] bool meets(const stream_filter& other) const {
    return lowest <= other.highest && other.lowest <= highest && (bits & other.bits) != 0;
  }
};

/// These runs may have died, or may count differently. By default, all.
struct death {
  stream_filter streams = stream_filter::all();
  std::uint64_t from = 0;  ///< positions [from, end)
  std::uint64_t end = UINT64_MAX;
  std::uint64_t first_offset = 0;  ///< likewise; set only for a single stream
  std::uint64_t end_offset = UINT64_MAX;
};

/// Decides which counts of a death_log rise.
enum class death_kind : std::uint8_t {
  /// Only the stream's retention has taken records, or the same ones count differently.
  retention,
  /// No stream's usage changes, or the rule has corrected it: a deletion, or the end of a removal.
  counted,
  other,
};

/// The cleaner, usage and packs learn here that records have died. Pure. Owner: one thread at a
/// time.
class death_log {
public:
  /// Call it whenever a command changes which of these records are live, kept or spared.
  void report(const death& runs, death_kind kind) {
    if (runs.from < runs.end) of_entry_.push_back(runs);
    count_ += kind != death_kind::retention ? 1 : 0;
    uncounted_ += kind == death_kind::other ? 1 : 0;
  }
  void begin_entry() { of_entry_.clear(); }

  [[nodiscard]] const std::vector<death>& of_entry() const { return of_entry_; }
  /// Rises when runs may have died for a reason other than their stream's retention.
  [[nodiscard]] std::uint64_t count() const { return count_; }
  /// Rises when, besides, usage must be measured again.
  [[nodiscard]] std::uint64_t uncounted() const { return uncounted_; }

private:
  std::vector<death> of_entry_;
  std::uint64_t count_ = 0;
  std::uint64_t uncounted_ = 0;
};

}  // namespace cairn::actors
