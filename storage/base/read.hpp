#pragma once
// What readers get from the log. The same types travel from storage to the gateway.

#include "storage/base/append.hpp"

#include <cstdint>
#include <vector>

namespace cairn {

/// One stored batch. The record at `base_offset + i` is the i-th of the payload.
struct record_frame {
  record_offset base_offset;
  std::uint32_t record_count = 0;
  unix_ms timestamp_ms = 0;  ///< of all of its records
  term_id term;
  log_index index;
  shared_bytes payload;  ///< cairn.v1.RecordBatch, checksum verified
};

/// the request's start, resolved to an offset
struct read_reply {
  record_offset start;  ///< the offset that the request's start turned out to mean
  std::vector<record_frame> frames;
  log_range bounds;  ///< committed range known here when the frames were taken
};

struct segment_info {
  log_index base_index;  ///< names the segment; no two have the same
  record_offset base_offset;
  record_offset next_offset;  ///< base_offset if no entry has records
  std::uint64_t size_bytes = 0;
  bool sealed = false;
  // Of the first and the last entry; 0 while there is none.
  unix_ms first_timestamp_ms = 0;
  unix_ms last_timestamp_ms = 0;
};

}  // namespace cairn
