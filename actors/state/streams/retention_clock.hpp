// The time by which records expire. It follows the control entries, and never trusts a timestamp
// that may come from a wrong clock. See docs/internals/adr/0025-the-logs-time.md.
#pragma once

#include "actors/state/rows/expiry_time.hpp"
#include "actors/state/streams/log_control.hpp"

#include <array>
#include <vector>

namespace cairn::actors {

/// Times that differ by more come from a wrong clock.
inline constexpr unix_ms k_wrong_time_ms = 60'000;

/// How much of `total` lies before its last `kept`. 0 keeps all.
[[nodiscard]] inline std::uint64_t all_but(std::uint64_t total, std::uint64_t kept) {
  return kept == 0 ? 0 : total - std::min(total, kept);
}

/// Invariant: oldest_kept_ms() of an age never falls. Pure. Owner: one thread at a time.
class retention_clock {
public:
  /// All that it knows. head_rows saves it.
  struct times {
    unix_ms settled_ms = 0;      ///< as of the last control entry
    unix_ms control_ms = 0;      ///< that entry's timestamp
    unix_ms ahead_since_ms = 0;  ///< `settled_ms` when timestamps were found in the future; else 0
    /// Earlier stretches of timestamps in the future, each ended by another jump: its
    /// `ahead_since_ms` and its last `control_ms`. Oldest first.
    std::vector<std::pair<unix_ms, unix_ms>> ahead_before{};
    unix_ms leapt_to_ms = 0;  ///< the timestamp after the last gap that may be a wrong clock
    /// The latest time at which a record expires by age, for short, medium and long retention.
    std::array<unix_ms, 3> last_expiry_ms{};
    unix_ms term_start_ms = 0;  ///< the timestamp of the term's first entry
  };

  [[nodiscard]] const times& known() const { return known_; }
  /// With this retention, records with an earlier timestamp have expired.
  [[nodiscard]] std::uint64_t oldest_kept_ms(std::uint64_t age_ms) const;
  /// A record that has expired is older than its retention at this time.
  [[nodiscard]] std::uint64_t latest_ms() const;
  /// For the leader: true if a control entry with this log time may let records expire.
  /// `is_awaited`: something else waits for the next entry.
  [[nodiscard]] bool wants_time(unix_ms log_ms, bool is_awaited) const;
  /// How far timestamps were ahead of the settled time at the last control entry; 0 if not by much.
  [[nodiscard]] unix_ms doubted_ms() const;
  /// For the leader: true if a control entry should record that this has changed.
  [[nodiscard]] bool doubt_has_changed(const expiry_time& time, unix_ms last_entry_ms) const;

  /// For each entry. `rules`: see stream_table.
  void note_entry(const raft::entry& e, const applied_point& before, std::uint64_t rules);
  /// Then, for a control entry.
  void follow(const log_control& control, unix_ms timestamp_ms, std::uint64_t rules);
  /// A record with this timestamp will expire at this age.
  void watch(unix_ms timestamp_ms, unix_ms age_ms);

private:
  friend class head_rows;

  times known_;
};

}  // namespace cairn::actors
