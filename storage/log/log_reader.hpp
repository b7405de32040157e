#pragma once
// Readers of a segmented log. Thread-safe: any number of threads may read while one appends, rolls
// and trims. A reader sees only what has been published, and checks both checksums of every frame
// it returns.

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/runs/run.hpp"
#include "storage/segment/frame.hpp"

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

namespace cairn::storage {

struct log_shared;

/// A frame as it was stored. `payload` shares one buffer with the other frames of the same read.
struct stored_frame {
  frame_header header;
  shared_bytes payload;
};

/// Limits of a read. The first frame is always returned, even if it exceeds them.
struct read_limits {
  std::uint64_t bytes_max = 1024 * 1024;  ///< of frames
  bool cached_only = false;               ///< fail with would_block rather than wait for the disk
  /// Stop before this entry.
  log_index before{0xffff'ffff'ffff'ffff};
  /// Return only published entries. Required on any thread but the log's.
  bool published_only = false;
};

/// Where a segment begins.
struct segment_edge {
  log_index index;
  record_offset offset;
};

class log_reader {
public:
  explicit log_reader(std::shared_ptr<log_shared> shared);

  /// The published range, [lowest, end).
  [[nodiscard]] record_offset lowest_offset() const;
  [[nodiscard]] record_offset end_offset() const;
  /// The size of the segment that takes writes, including entries that are not published.
  [[nodiscard]] std::uint64_t active_bytes() const;
  /// The size of the segments that have any of the positions [begin, end).
  [[nodiscard]] std::uint64_t bytes_around(record_offset begin, record_offset end) const;
  /// The first entry of the last segment that begins at or before `offset`; 0 if none does. The
  /// segments before it are sealed, and have no records from `offset` on.
  [[nodiscard]] log_index segment_start(record_offset offset) const;
  /// The first segment that begins after entry `last`, if any. The segments before it are sealed.
  [[nodiscard]] std::optional<segment_edge> edge_after(log_index last) const;
  /// Where the segment that takes writes begins; 0 if there is none.
  [[nodiscard]] record_offset active_offset() const;

  /// Reads frames of every kind in index order, starting at `from`, for Raft to send to a follower.
  /// Includes unpublished ones. Empty when `from` is the next index. invalid_argument below the
  /// first index; offset_trimmed, would_block, io_error, corruption (names file and position). Only
  /// the log's owner thread may read above the published end.
  [[nodiscard]] result<std::vector<stored_frame>> read_entries(log_index from,
                                                               const read_limits& limits) const;

  /// Appends the verified bytes of each run, and stops at the first failure. Errors: unavailable
  /// (the entry has been trimmed), would_block, io_error, corruption. @pre positions rise, and the
  /// entries are committed. `is_cold`: they are probably not in the page cache.
  [[nodiscard]] status read_runs(std::span<const run> runs, bool cached_only,
                                 std::vector<shared_bytes>& to, bool is_cold = false) const;
  /// Lets the disk begin to read all these runs, and leaves any error to read_runs(). Waits once,
  /// for the indexes of their segments. @pre the entries are committed.
  void will_read(std::span<const run> runs) const;

private:
  std::shared_ptr<log_shared> shared_;
};

}  // namespace cairn::storage
