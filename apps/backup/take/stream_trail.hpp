// Follows a stream through the runs of a backup. Pure.
#pragma once

#include "proto/backup_page.hpp"
#include "proto/command.hpp"

#include <optional>

namespace cairn::backup {

/// The deletion or trim that the run records, if any. The result points into the run.
[[nodiscard]] std::optional<proto::command> event_of(const proto::saved_run& r);

/// The state of a stream, derived from the runs seen so far.
struct stream_trail {
  /// [from, to) is the newest range of offsets that all have a record or a stored gap.
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::uint64_t trimmed_to = 0;
  unix_ms last_ms = 0;  ///< 0: no records were seen
  bool deleted = false;
  bool has_gaps = false;  ///< a node no longer tells that once the stream is deleted

  void follow(const proto::saved_run& r);
  /// True if a list that is newer than the trail has the stream start before it. Copying more
  /// cannot mend that. It happens when the runs came from another node than the list: one node may
  /// have dropped the expired offsets 16 to 41, while another has them in one gap with 42 to 64.
  [[nodiscard]] bool lacks_start(log_range listed) const;
};

}  // namespace cairn::backup
