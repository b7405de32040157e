// A run: consecutive records of one stream within one entry. See docs/internals/formats/streams.md.
#pragma once

#include "storage/base/varint.hpp"

#include <algorithm>
#include <span>
#include <vector>

namespace cairn::storage {

/// The `stream` of runs that hold a command which deleted or trimmed a stream.
inline constexpr std::uint64_t k_event_stream = 0;

/// A run ends before the record that would make it larger: see proto::end_of_piece().
inline constexpr std::uint64_t k_piece_bytes = 32 * 1024;

/// The same on every replica, except for `at` and for what the cleaner has cut or removed.
///
/// A larger append is stored as several runs, its *pieces*. They may lie in different files.
///
/// A *gap row* stands for consecutive runs of a stream whose records are all removed. It has the
/// `offset`, `previous`, `previous_rest` and `bytes_before` of the first, and the position, times,
/// term, index and rest of the last. Its `size` and `cut` are 0. Members merge differently,
/// so it may overlap other rows.
struct run {
  std::uint64_t stream = 0;    ///< its id
  std::uint64_t offset = 0;    ///< of the first record
  std::uint64_t count = 0;     ///< of offsets; 1 for an event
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
  // These need proto::k_cluster_version_gaps.
  std::uint64_t removed_bytes = 0;  ///< how much gaps have taken from `size`
  std::uint64_t gap_span = 0;       ///< of a gap row: position - first_position() + 1; else 0
  std::uint64_t producer_ms = 0;    ///< the stream's highest producer time so far; 0: not kept
  // These need proto::k_cluster_version_pieces.
  std::uint64_t rest_bytes = 0;     ///< of the pieces that follow; 0: the append ends here
  std::uint64_t rest_count = 0;     ///< of their offsets
  std::uint64_t previous_rest = 0;  ///< see previous_end_bytes(); 0: the append starts here

  [[nodiscard]] bool is_gap() const { return gap_span != 0; }
  [[nodiscard]] std::uint64_t end_offset() const { return offset + count; }
  /// All that was appended to the stream up to the run's end. The same on every replica.
  [[nodiscard]] std::uint64_t end_bytes() const { return bytes_before + size + removed_bytes; }
  /// The end_bytes() of its append's last piece. Retention by size keeps or drops them together.
  [[nodiscard]] std::uint64_t append_end_bytes() const { return end_bytes() + rest_bytes; }
  /// The append_end_bytes() of the stream's previous run.
  [[nodiscard]] std::uint64_t previous_end_bytes() const { return bytes_before + previous_rest; }
  [[nodiscard]] std::uint64_t first_position() const {
    return is_gap() ? position - (gap_span - 1) : position;
  }
  /// No later row starts below it. After a gap row it may be inside a run, so no file ends there.
  [[nodiscard]] std::uint64_t end_position() const { return position + (is_gap() ? 1 : count); }
  /// Its part of a file's `run_bytes`. A gap row has one byte of padding there, so that a file
  /// with rows never counts as empty.
  [[nodiscard]] std::uint64_t stored_bytes() const { return is_gap() ? 1 : size; }
  bool operator==(const run&) const = default;
};

/// A place in a stream: where its live records start, or where a read starts. All values rise
/// along a stream, so the runs below a floor come first.
struct run_floor {
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
  std::uint64_t time_ms = 0;
  std::uint64_t position = 0;
  std::uint64_t producer_ms = 0;

  /// True if any part of the run is at or above the floor.
  [[nodiscard]] bool keeps(const run& r) const {
    return r.end_offset() > offset && r.append_end_bytes() > bytes && r.time_ms >= time_ms &&
           r.position >= position && r.producer_ms >= producer_ms;
  }
  bool operator==(const run_floor&) const = default;
};

enum class run_coding : std::uint8_t {
  plain,    ///< every field, as the difference from the previous run
  compact,  ///< only the fields that the previous run does not predict, and no checksum
};

/// Appends the runs. The same runs always give the same bytes.
void encode_runs(std::string& to, std::span<const run> runs, run_coding coding = run_coding::plain);
/// Appends to `to`, and stops after a run of a stream above `last_stream`. False: malformed.
[[nodiscard]] bool decode_runs(std::string_view bytes, std::vector<run>& to,
                               run_coding coding = run_coding::plain,
                               std::uint64_t last_stream = UINT64_MAX);

}  // namespace cairn::storage
