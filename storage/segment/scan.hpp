#pragma once
// Reading a store file from front to back: what recovery, index rebuild and verify are made of.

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

/// True if `frame` can stand at the end of `extent`: next offset, next index, term and time not
/// falling.
[[nodiscard]] bool continues(const store_extent& extent, const frame_header& frame);

/// Why a frame of a later version is not read: `unknown` is what unknown_in_frame() said.
[[nodiscard]] error unknown_frame(const std::string& store_path, std::uint64_t position,
                                  const std::string& unknown);

struct store_scan {
  store_extent extent;
  std::vector<index_entry> entries;
  std::uint64_t file_bytes = 0;
  /// What is at extent.end_bytes: the end of the file, a header's length of zeros, or an invalid
  /// frame.
  bool stopped_at_data = false;
  /// Set if a frame of a later version stands there: what this program does not know about it.
  std::string unknown;
};

/// Called after each good frame with its position and how much has been read.
using scan_visitor = std::function<void(const frame_header&, std::uint64_t position)>;

/// Checks frames one after the other, payloads included, until the first that is not good. Reads
/// ahead in large pieces. io_error when the file cannot be read.
[[nodiscard]] result<store_scan> scan_store(file& store, const store_header& header,
                                            const scan_visitor& visit = {});

/// What lies after the place where a scan stopped.
struct tail_evidence {
  /// The highest position that an intact frame header after it says was durable when it was
  /// written; 0: none found.
  std::uint64_t durable_bytes = 0;
  /// End of the last frame whose header is intact; where to zero up to. 0: none found.
  std::uint64_t frames_end_bytes = 0;
};

/// Looks for intact frame headers of this segment at every place from `position` on.
[[nodiscard]] result<tail_evidence> search_tail(file& store, const store_header& header,
                                                std::uint64_t position, std::uint64_t file_bytes);

}  // namespace cairn::storage
