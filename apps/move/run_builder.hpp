// Turns Kafka's records into the runs of a restore. Pure.
#pragma once

#include "apps/move/partition.hpp"
#include "proto/backup_page.hpp"

namespace cairn::moving {

/// Where the copy of a partition goes on.
struct copy_place {
  std::uint64_t stream = 0;
  std::uint64_t next = 0;
  unix_ms time_ms = 0;          ///< of its last run; 0: it has none
  bool shows_log_time = false;  ///< its topic has LogAppendTime
};

/// Why Cairn cannot hold the record. Empty: it can.
[[nodiscard]] std::string fault_of_record(const proto::new_record& record);

/// Invariants: the runs of a place cover its offsets without a hole; their times never fall; and a
/// run with records has no more offsets than bytes. One run is open at a time, so memory does not
/// grow with the partitions. Errors are those of `take`.
class run_builder {
public:
  /// `now_ms` is the cluster's time. No run gets a later one.
  run_builder(unix_ms now_ms, std::function<status(proto::saved_run)> take)
      : now_ms_(now_ms), take_(std::move(take)) {}

  /// The offsets between `to.next` and `offset` become a gap. @pre the record has no fault.
  status add(copy_place& to, std::uint64_t offset, proto::new_record record);
  /// Adds a gap up to `end`, if the place is below that.
  status end_at(copy_place& to, std::uint64_t end);
  /// Passes on the open run.
  status flush();

private:
  status add_gap(copy_place& to, std::uint64_t end);

  const unix_ms now_ms_;
  const std::function<status(proto::saved_run)> take_;
  // The open run, unless its count is 0.
  proto::saved_run run_;
  unix_ms first_ms_ = 0;
  std::string head_;  // up to its last skip
  proto::batch_encoder tail_;
};

}  // namespace cairn::moving
