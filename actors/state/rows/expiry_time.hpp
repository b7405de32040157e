#pragma once
// What a leader knows about the age of a timestamp. See docs/internals/adr/0025-the-logs-time.md.

#include "storage/base/ids.hpp"

#include <algorithm>

namespace cairn::actors {

class outage_log;

/// Timestamps can be ahead of the settled time by a year. Their age then shows in the log's time,
/// for as long as that has not jumped.
struct expiry_time {
  /// The log's time counts as ahead, or as having jumped, from this difference on.
  static constexpr unix_ms k_slack_ms = 250;

  unix_ms settled_ms = 0;               ///< see log_clock::settled()
  unix_ms log_ms = 0;                   ///< see log_clock::now()
  unix_ms steady_since_ms = 0;          ///< the log's time has run evenly from here
  unix_ms slowdown = 1;                 ///< real milliseconds for one of the log's
  const outage_log* outages = nullptr;  ///< null: there were none

  [[nodiscard]] bool is_ahead() const { return log_ms > settled_ms + k_slack_ms; }
  /// The settled time at which the log had this timestamp, or a later one.
  [[nodiscard]] unix_ms settled_at(unix_ms stamp_ms) const {
    if (!is_ahead()) return stamp_ms;
    const unix_ms age_ms = log_ms - std::max(stamp_ms, steady_since_ms) - k_slack_ms;
    return std::min(stamp_ms, settled_ms - slowdown * age_ms);
  }
};

}  // namespace cairn::actors
