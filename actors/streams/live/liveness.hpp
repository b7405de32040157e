// The one rule for which stored records are live. The cleaner, erasure, copies, packs and reads of
// the log all ask here, mostly through a live_scan.
//
// A new reason for a record to be dead is stored in the applied state, which then raises
// stream_state::removals(). If it takes the oldest records of a stream, it becomes part of
// stream_state::floor_of(), and that is all. Any other goes into liveness::of(run), and leaves
// gaps. Replaced records are the exception: the state has no keys, so see live_scan::remove_if().
//
// Invariants: members with the same entry applied agree, and a dead record stays dead.
#pragma once

#include "proto/record_codec.hpp"
#include "storage/base/bytes.hpp"
#include "storage/runs/run.hpp"

namespace cairn::actors {

class stream_state;

/// Most runs or streams to examine while holding the state's lock.
inline constexpr std::size_t k_look_rows = 1024;

/// The offsets [first, end) of a run that are above its stream's floor. False: none has a record.
struct live_range {
  std::uint64_t first = 0;
  std::uint64_t end = 0;
  bool is_gap = false;             ///< a gap row, or an aborted run
  std::uint64_t purged_below = 0;  ///< tombstones below this offset are dead

  /// Files must keep a row for these offsets.
  [[nodiscard]] bool needs_row() const { return first < end; }
  explicit operator bool() const { return needs_row() && !is_gap; }
};

/// Pure, and cheap to make. Use it only while `state` does not change.
class liveness {
public:
  explicit liveness(const stream_state& state) : state_(state) {}

  /// @pre the run is applied.
  [[nodiscard]] live_range of(const storage::run& r) const;
  /// The same for a reader that has copied the floor of the run's stream, and holds no lock. It
  /// knows nothing of aborts and purges.
  [[nodiscard]] static live_range of(const storage::run& r, const storage::run_floor& floor) {
    if (!floor.keeps(r)) return {};
    return {std::max(floor.offset, r.offset + r.cut), r.end_offset(), r.is_gap()};
  }
  /// True if the stream's retention may take the run without a rise of stream_state::removals().
  [[nodiscard]] bool can_expire(const storage::run& r) const;

private:
  const stream_state& state_;
};

/// How many of the run's offsets after its cut are below `offset`.
[[nodiscard]] inline std::uint64_t records_below(const storage::run& r, std::uint64_t offset) {
  return offset - std::min(offset, r.offset + r.cut);
}

/// Estimates the stored_bytes() after cut_to(). 0 only if no row is needed.
[[nodiscard]] std::uint64_t bytes_in(const storage::run& r, live_range range);
/// Estimates how many bytes were appended at the offsets of `range`.
[[nodiscard]] std::uint64_t appended_in(const storage::run& r, live_range range);

/// True for a dead record. Gets its run and its offset.
using record_test =
    std::function<bool(const storage::run&, std::uint64_t, const proto::record_view&)>;

/// Removes from a run and its bytes the records that are dead by `range`, or by `is_dead` if given.
/// If none is left, it becomes a gap row. Keeps end_offset() and end_bytes().
/// @pre `range` ends with the run.
void cut_to(live_range range, storage::run& r, shared_bytes& bytes,
            const record_test& is_dead = {});

}  // namespace cairn::actors
