// The one rule for which stored records are live. The cleaner, erasure, copies, packs and reads of
// the log all ask here, mostly through a live_scan.
//
// A new reason for a record to be dead is stored in the applied state, which then raises
// stream_state::removals(). If it takes the oldest records of a stream, it becomes part of
// stream_state::floor_of(), and that is all. Any other goes into liveness::of(run), and leaves
// gaps. No file can store those: cut_to(), hole_search, run_search, which goes by floors, and
// proto::record_walk assume that the live records of a stream are consecutive.
//
// Invariants: members with the same entry applied agree, and a dead record stays dead.
#pragma once

#include "storage/base/bytes.hpp"
#include "storage/runs/run.hpp"

namespace cairn::actors {

class stream_state;

/// Most runs or streams to examine while holding the state's lock.
inline constexpr std::size_t k_look_rows = 1024;

/// The live records of a run: the offsets [first, end). False: there are none.
struct live_range {
  std::uint64_t first = 0;
  std::uint64_t end = 0;

  explicit operator bool() const { return first < end; }
};

/// Pure, and cheap to make. Use it only while `state` does not change.
class liveness {
public:
  explicit liveness(const stream_state& state) : state_(state) {}

  /// @pre the run is applied.
  [[nodiscard]] live_range of(const storage::run& r) const;
  /// The same for a reader that has copied the floor of the run's stream, and holds no lock.
  [[nodiscard]] static live_range of(const storage::run& r, const storage::run_floor& floor) {
    if (!floor.keeps(r)) return {};
    return {std::max(floor.offset, r.offset + r.cut), r.offset + r.count};
  }
  /// True if the stream's retention may take the run without a rise of stream_state::removals().
  [[nodiscard]] bool can_expire(const storage::run& r) const;

private:
  const stream_state& state_;
};

/// How many of the run's stored records are below `offset`.
[[nodiscard]] inline std::uint64_t records_below(const storage::run& r, std::uint64_t offset) {
  return offset - std::min(offset, r.offset + r.cut);
}

/// Estimates the size of the records in `range`. 0 only if there are none.
[[nodiscard]] std::uint64_t bytes_in(const storage::run& r, live_range range);

/// Removes the records outside `range` from a run and its bytes. @pre `range` ends with the run.
void cut_to(live_range range, storage::run& r, shared_bytes& bytes);

}  // namespace cairn::actors
