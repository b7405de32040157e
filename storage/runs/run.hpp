// A run: consecutive records of one stream within one entry. See docs/formats/streams.md.
#pragma once

#include "storage/base/varint.hpp"

#include <algorithm>
#include <span>
#include <vector>

namespace cairn::storage {

/// The `stream` of runs that hold a command which deleted or trimmed a stream.
inline constexpr std::uint64_t k_event_stream = 0;

/// The same on every replica, except for `at` and for what the cleaner has cut.
struct run {
  std::uint64_t stream = 0;    ///< its id
  std::uint64_t offset = 0;    ///< of the first record
  std::uint64_t count = 0;     ///< of records; 1 for an event
  std::uint64_t position = 0;  ///< of the first record
  /// Position of the stream's previous run; for an event, its stream id.
  std::uint64_t previous = 0;
  std::uint64_t bytes_before = 0;  ///< sum of the sizes of all earlier runs of the stream
  std::uint64_t time_ms = 0;
  std::uint64_t term = 0;
  std::uint64_t index = 0;  ///< of the entry
  std::uint64_t at = 0;     ///< first byte in the entry's payload, or in a cleaned segment
  std::uint64_t size = 0;
  std::uint64_t cut = 0;       ///< records cut from the front; their bytes count as `bytes_before`
  std::uint32_t checksum = 0;  ///< checksum32() of those bytes; 0 in a compressed segment

  bool operator==(const run&) const = default;
};

/// A place in a stream: where its live records start, or where a read starts. All four values rise
/// along a stream, so the runs below a floor come first.
struct run_floor {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
  std::uint64_t time_ms = 0;
  std::uint64_t position = 0;

  /// True if any part of the run is at or above the floor.
  [[nodiscard]] bool keeps(const run& r) const {
    return r.offset + r.count > offset && r.bytes_before + r.size > bytes && r.time_ms >= time_ms &&
           r.position >= position;
  }
  bool operator==(const run_floor&) const = default;
};

enum class run_coding : std::uint8_t {
  plain,    ///< every field, as the difference from the previous run
  compact,  ///< only the fields that the previous run does not predict, and no checksum
};

/// Appends the runs. The same runs always give the same bytes.
void encode_runs(std::string& to, std::span<const run> runs, run_coding coding = run_coding::plain);
/// Appends to `to`. False: malformed.
[[nodiscard]] bool decode_runs(std::string_view bytes, std::vector<run>& to,
                               run_coding coding = run_coding::plain);

}  // namespace cairn::storage
