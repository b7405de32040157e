#include "actors/state/streams/retention_clock.hpp"

#include <utility>

namespace cairn::actors {
namespace {

/// Intervals at which the leader commits the time. Each applies while records with a retention of
/// at least ten such intervals can expire.
constexpr std::array<unix_ms, 3> k_time_pauses_ms{500, 5000, 60'000};

/// After this many jumps in a row, further ones count as time that has passed.
constexpr std::size_t k_ahead_before_max = 256;

}  // namespace

void retention_clock::note_entry(const raft::entry& e, const applied_point& before,
                                 std::uint64_t rules) {
  constexpr unix_ms k_leap_ms = unix_ms{2} * 86'400'000;
  if (e.term != before.entry.term) known_.term_start_ms = e.timestamp_ms;
  if (rules >= proto::k_cluster_version_safeguards &&
      e.timestamp_ms - before.timestamp_ms > k_leap_ms)
    known_.leapt_to_ms = e.timestamp_ms;
}

void retention_clock::follow(const log_control& control, unix_ms timestamp_ms,
                             std::uint64_t rules) {
  const unix_ms before_ms = std::exchange(known_.control_ms, timestamp_ms);
  const unix_ms was_ahead_ms = before_ms - known_.settled_ms;
  // All clocks were ahead and have been corrected: continue at the pace of the log.
  const bool corrected = control.settled_ms < known_.settled_ms - k_wrong_time_ms;
  known_.settled_ms =
      corrected ? known_.settled_ms + (known_.control_ms - before_ms)
                : std::max(known_.settled_ms, std::min(control.settled_ms, known_.control_ms));
  if (known_.settled_ms >= before_ms) {
    known_.ahead_since_ms = 0;
    known_.ahead_before.clear();
  }
  const bool jumped_again = known_.ahead_since_ms != 0 &&
                            known_.control_ms - known_.settled_ms > was_ahead_ms + k_wrong_time_ms;
  if (jumped_again && rules >= proto::k_cluster_version_safeguards &&
      known_.ahead_before.size() < k_ahead_before_max)
    known_.ahead_before.emplace_back(std::exchange(known_.ahead_since_ms, 0), before_ms);
  if (known_.ahead_since_ms == 0 && known_.control_ms - known_.settled_ms > k_wrong_time_ms)
    known_.ahead_since_ms = known_.settled_ms;
}

// Records with timestamps in the future expire by the log's time, but only after those before them
// have expired by the clock.
std::uint64_t retention_clock::oldest_kept_ms(std::uint64_t age_ms) const {
  const std::uint64_t by_clock = all_but(static_cast<std::uint64_t>(known_.settled_ms), age_ms);
  if (known_.ahead_since_ms != 0 && by_clock > static_cast<std::uint64_t>(known_.ahead_since_ms))
    return all_but(static_cast<std::uint64_t>(known_.control_ms), age_ms);
  std::uint64_t oldest_ms = by_clock;
  for (const auto& [since_ms, until_ms] : known_.ahead_before) {
    if (by_clock <= static_cast<std::uint64_t>(since_ms)) break;
    oldest_ms = std::max(oldest_ms, all_but(static_cast<std::uint64_t>(until_ms), age_ms));
  }
  return oldest_ms;
}

std::uint64_t retention_clock::latest_ms() const {
  unix_ms latest = std::max(known_.settled_ms, known_.control_ms);
  for (const auto& [since_ms, until_ms] : known_.ahead_before)
    latest = std::max(latest, until_ms);
  return static_cast<std::uint64_t>(latest);
}

void retention_clock::watch(unix_ms timestamp_ms, unix_ms age_ms) {
  std::size_t i = k_time_pauses_ms.size() - 1;
  while (i > 0 && age_ms < 10 * k_time_pauses_ms[i])
    --i;
  known_.last_expiry_ms[i] = std::max(known_.last_expiry_ms[i], timestamp_ms + age_ms);
}

bool retention_clock::wants_time(unix_ms log_ms, bool is_awaited) const {
  if (is_awaited) return log_ms - known_.control_ms >= k_time_pauses_ms[0];
  for (std::size_t i = 0; i < k_time_pauses_ms.size(); ++i) {
    // The ages of this class are below ten pauses of the next.
    const bool expired_ahead =
        known_.ahead_since_ms != 0 && i + 1 < k_time_pauses_ms.size() &&
        known_.control_ms > known_.last_expiry_ms[i] &&
        known_.settled_ms - known_.ahead_since_ms > 10 * k_time_pauses_ms[i + 1];
    if (known_.last_expiry_ms[i] != 0 && known_.last_expiry_ms[i] >= known_.settled_ms &&
        !expired_ahead)
      return log_ms - known_.control_ms >= k_time_pauses_ms[i];
  }
  return false;
}

unix_ms retention_clock::doubted_ms() const {
  return known_.control_ms - known_.settled_ms > k_wrong_time_ms
             ? known_.control_ms - known_.settled_ms
             : 0;
}

// A doubt begins with an entry: a wrong clock that has stamped nothing leaves no trace.
bool retention_clock::doubt_has_changed(const expiry_time& time, unix_ms last_entry_ms) const {
  if (time.log_ms <= time.settled_ms) return doubted_ms() != 0;
  return last_entry_ms > known_.control_ms &&
         last_entry_ms - std::max(time.settled_ms, known_.settled_ms) >
             doubted_ms() + k_wrong_time_ms;
}

}  // namespace cairn::actors
