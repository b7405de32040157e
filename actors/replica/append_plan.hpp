#pragma once
// Turns a group of waiting appends into frames. Pure: no log, actor or clock. The leader supplies
// the term, index and next offset, and passes the frames to the log.

#include "storage/base/append.hpp"
#include "storage/base/units.hpp"
#include "storage/log/segmented_log.hpp"

#include <cstdint>
#include <vector>

namespace cairn::actors {

/// Position and time of a group's first frame.
struct append_position {
  record_offset next_offset;
  log_index next_index;
  term_id term;
  unix_ms timestamp_ms = 0;  ///< of all frames of the group
  std::uint64_t now_ns = 0;  ///< env::monotonic_ns(), for deadline checks
};

/// Merging stops when a frame has this much payload. A single larger append stays one frame.
inline constexpr std::uint64_t k_merged_payload_bytes = 64 * k_kib_bytes;

/// A group of appends, ready to be written with one write and one sync.
class append_plan {
public:
  /// Places or refuses each item, in order. Refusals: unavailable (deadline passed) and
  /// expected_offset_missed. Merges adjacent payloads into one frame, up to k_merged_payload_bytes.
  /// Stamped appends (proto/append_stamp.hpp) merge only with each other. Does not check the
  /// stamps.
  append_plan(const std::vector<append_item>& items, const append_position& at);

  /// Frames in order; empty when every item was refused.
  [[nodiscard]] const std::vector<storage::frame_input>& frames() const { return frames_; }
  /// One per item, in order. Move them out once the group's result is known.
  [[nodiscard]] std::vector<append_outcome>& outcomes() { return outcomes_; }

  [[nodiscard]] std::uint64_t accepted() const { return accepted_; }  ///< appends in frames()
  [[nodiscard]] std::uint64_t records() const { return records_; }    ///< records in frames()
  [[nodiscard]] std::uint64_t payload_bytes() const { return payload_bytes_; }
  /// End of the log once the frames are in.
  [[nodiscard]] record_offset end() const { return end_; }

private:
  void decide(const append_item& item, const append_position& at);
  void place(const append_item& item, const append_position& at);

  std::vector<storage::frame_input> frames_;
  std::vector<append_outcome> outcomes_;
  record_offset end_;
  std::uint64_t open_frame_bytes_ = 0;
  bool open_frame_stamped_ = false;
  std::uint64_t accepted_ = 0;
  std::uint64_t records_ = 0;
  std::uint64_t payload_bytes_ = 0;
};

}  // namespace cairn::actors
