// Finds the positions for the next pack. It looks at each run once, when that has become old.
#pragma once

#include "actors/streams/live/live_scan.hpp"

namespace cairn::actors {

/// What a run adds to the size of a pack besides its records, for limits on time and memory.
inline constexpr std::uint64_t k_pack_row_bytes = 40;

struct pack_limits {
  std::uint64_t bytes = 0;    ///< a pack is full at this size, before compression
  std::uint64_t span_ms = 0;  ///< see stream_store_config; 0: none
};

/// Owner: one thread.
class upload_survey {
public:
  /// For a pack that starts at `begin`.
  upload_survey(std::uint64_t begin, const pack_limits& limits)
      : limits_(limits), begin_(begin), end_(begin) {}

  /// Adds the live runs below position `end`, until one is newer than `newest_ms` or the pack is
  /// full. Errors of live_scan, at end(). @pre `end` is applied.
  [[nodiscard]] status extend(const applied_streams& streams, std::uint64_t end,
                              std::uint64_t newest_ms);

  [[nodiscard]] std::uint64_t begin() const { return begin_; }
  [[nodiscard]] std::uint64_t end() const { return end_; }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
  [[nodiscard]] bool is_full() const { return is_full_; }
  /// True if it has a run of this time or an earlier one.
  [[nodiscard]] bool has_older(std::uint64_t time_ms) const { return oldest_ms_ <= time_ms; }

private:
  pack_limits limits_;
  std::uint64_t begin_;
  std::uint64_t end_;  // Invariant: no run lies across it
  std::uint64_t bytes_ = 0;
  std::uint64_t oldest_ms_ = UINT64_MAX;
  bool is_full_ = false;
};

}  // namespace cairn::actors
