#pragma once
// Sequential scans of a store file, for recovery, index rebuilds and verification.

#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"
#include "storage/files/env.hpp"
#include "storage/segment/frame.hpp"
#include "storage/segment/index_entry.hpp"
#include "storage/segment/store_header.hpp"

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace cairn::storage {

/// How far the good frames of a store reach.
struct store_extent {
  std::uint64_t end_bytes = k_store_header_bytes;
  std::uint64_t frames = 0;
  record_offset next_offset;
  log_index next_index;
  // Of the first and the last frame; 0 without frames.
  term_id first_term;
  term_id last_term;
  unix_ms first_timestamp_ms = 0;
  unix_ms last_timestamp_ms = 0;

  /// Counts one more frame.
  void add(const frame_header& frame);
};

/// The extent of a store without frames.
[[nodiscard]] store_extent empty_extent(const store_header& header);

/// The index entry of a frame at the end of `extent`. Nothing if the index cannot express it: too
/// many records, bytes or milliseconds after the first frame. The frame then begins a new segment.
[[nodiscard]] std::optional<index_entry> make_index_entry(const store_header& store,
                                                          const store_extent& extent,
                                                          const frame_header& frame);

/// True if `frame` can follow `extent`: it has the next offset and index, and term and time do not
/// decrease.
[[nodiscard]] bool continues(const store_extent& extent, const frame_header& frame);

/// The error for a frame from a later version. `unknown` is the result of unknown_in_frame().
[[nodiscard]] error unknown_frame(const std::string& store_path, std::uint64_t position,
                                  const std::string& unknown);

struct store_scan {
  store_extent extent;
  std::vector<index_entry> entries;
  std::uint64_t file_bytes = 0;
  /// True if the scan stopped at an invalid frame, rather than at zeros or the end of the file.
  bool stopped_at_data = false;
  /// If the frame there is from a later version: what this program does not know about it.
  std::string unknown;
};

/// Called after each good frame with its position and how much has been read.
using scan_visitor = std::function<void(const frame_header&, std::uint64_t position)>;

/// Checks frames in order, including payloads, up to the first bad one. Reads ahead in large
/// pieces. io_error: the file cannot be read.
[[nodiscard]] result<store_scan> scan_store(file& store, const store_header& header,
                                            const scan_visitor& visit = {});

/// What was found after the position where a scan stopped.
struct tail_evidence {
  /// The highest `durable_bytes` in any intact frame header there; 0: none found.
  std::uint64_t durable_bytes = 0;
  /// End of the last frame whose header is intact; recovery erases up to here. 0: none found.
  std::uint64_t frames_end_bytes = 0;
};

/// Searches for intact frame headers of this segment at every aligned position from `position` on.
[[nodiscard]] result<tail_evidence> search_tail(file& store, const store_header& header,
                                                std::uint64_t position, std::uint64_t file_bytes);

}  // namespace cairn::storage
