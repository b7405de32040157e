// The one rule for which stored records are live. The cleaner, erasure, copies, packs, backups and
// all reads ask here.
//
// A new reason for a record to be dead is stored in the applied state, which then calls
// death_log::report(). If it takes the oldest records of a stream, it becomes part of
// stream_table::floor_of(), and that is all. One that takes whole runs goes into next_dead(), and
// leaves gaps. Replaced records are the exception: the state has no keys, so see
// live_scan::remove_if().
//
// A dead record is *kept* while its removal can be undone. Files hold it, but no reader sees it.
//
// Invariants: members with the same entry applied agree, a dead record stays dead, and one that
// is neither live nor kept stays so.
#pragma once

#include "actors/state/kafka/transaction_ranges.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/bytes.hpp"
#include "storage/runs/run.hpp"

#include <array>

namespace cairn::actors {

class stream_state;
struct stream_row;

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

/// What is dead in one stream, copied for a reader that then holds no lock. A stream can have very
/// many dead spans, so this has only those that liveness::copy_dead() was last asked for.
struct stream_liveness {
  storage::run_floor floor{};
  std::uint64_t purged_below = 0;       ///< as in live_range
  bool has_dead = false;                ///< the stream has a dead span, in `dead` or not
  std::vector<offset_span> dead{};      ///< rising
  std::uint64_t known_to = UINT64_MAX;  ///< where the next span after `dead` begins

  /// As liveness::of(). @pre a span that has the run is in `dead`.
  [[nodiscard]] live_range live_part(const storage::run& r) const;
  /// The first offset from this one on that is not in `dead`.
  [[nodiscard]] std::uint64_t past_dead(std::uint64_t offset) const;
};

/// A value for each of the clocks by which runs expire. By default, none is ever reached.
struct expiry_point {
  enum clock : std::uint8_t { entry, time_ms, records, bytes, event_ms, event_bytes };
  std::array<std::uint64_t, 6> at{UINT64_MAX, UINT64_MAX, UINT64_MAX,
                                  UINT64_MAX, UINT64_MAX, UINT64_MAX};

  void lower(clock which, std::uint64_t to) { at.at(which) = std::min(at.at(which), to); }
  void lower(const expiry_point& to) {
    std::ranges::transform(at, to.at, at.begin(), std::ranges::min);
  }
  /// By any clock.
  [[nodiscard]] bool is_reached(const expiry_point& now) const {
    return !std::ranges::equal(at, now.at, std::greater{});
  }
};

/// Pure, and cheap to make. Use it only while `state` does not change.
class liveness {
public:
  explicit liveness(const stream_state& state) : state_(state) {}

  /// @pre the run is applied.
  [[nodiscard]] live_range of(const storage::run& r) const;
  /// What files must hold of it: the live records and the kept ones.
  [[nodiscard]] live_range kept(const storage::run& r) const;
  /// Like of(), but as if the stream had no floor, and also if it is deleted. For backups, which
  /// keep trimmed and expired records for a restore to an earlier time.
  [[nodiscard]] live_range without_floor(const storage::run& r) const;
  /// Only what this floor takes.
  [[nodiscard]] static live_range of(const storage::run& r, const storage::run_floor& floor) {
    if (!floor.keeps(r)) return {};
    return {std::max(floor.offset, r.offset + r.cut), r.end_offset(), r.is_gap()};
  }
  /// Without any dead span yet. `floor` is that of the stream.
  [[nodiscard]] stream_liveness of_stream(std::uint64_t id, const storage::run_floor& floor) const;
  /// Replaces the spans in `to` with the stream's first ones that end after offset `from`.
  void copy_dead(std::uint64_t id, std::uint64_t from, std::size_t count_max,
                 stream_liveness& to) const;
  /// The stream's first *dead span* that ends after `offset`: whole runs that are dead wherever the
  /// floor is, because they were aborted. It is forgotten once no file has them.
  [[nodiscard]] std::optional<offset_span> next_dead(std::uint64_t id,
                                                     std::uint64_t offset = 0) const;
  /// True if the stream's retention may take the run without a rise of stream_state::deaths().
  [[nodiscard]] bool can_expire(const storage::run& r) const;
  /// The values mean nothing for another state, except those of events.
  [[nodiscard]] expiry_point clocks() const;
  /// Lowers `due`, so that only a death changes this `range` of the run before that is reached.
  /// @pre it is an event, or can_expire().
  void note_expiry(const storage::run& r, live_range range, expiry_point& due) const;
  /// False: all that was ever appended to the stream is live, and not below this position.
  [[nodiscard]] bool may_lack(const stream_row& s, std::uint64_t local_from) const;

private:
  [[nodiscard]] std::uint64_t purged_below(std::uint64_t id) const;
  [[nodiscard]] live_range above(const storage::run_floor& floor, const storage::run& r) const;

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
