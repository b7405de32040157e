#pragma once
// Log time: the leader stamps entries with it, and records and keys expire by it. A single wall
// clock cannot move it far.
//
// Every Raft message carries its sender's wall clock, so a new leader knows the clocks of a
// majority. This gives two bounds: a majority reads at least `earliest`, and a majority reads at
// most `latest`. With three clocks, both are the median. With two, they are the lower and the
// higher clock, because either may be right.
//
// - The estimate advances with this node's monotonic clock, and is adjusted only as far as needed
//   to stay within the bounds. This is how time catches up after a month without power.
// - The log's time never goes back. If the newest entry is ahead of the estimate, for example
//   because all clocks were wrong when it was written, time continues from it at half speed until
//   the clocks have caught up. So retention takes at most twice as long, however far ahead an entry
//   is.
// - A clock that is not set moves nothing. The time is unknown until one voter's clock is set.
//
// A node without other voters has one clock, and must trust it. But removing records cannot be
// undone: after its clock has jumped ahead, retention waits an hour before it follows, so that a
// wrong clock can be corrected.
//
// Pure: no clock, no thread.

#include "actors/raft/configuration.hpp"
#include "actors/state/rows/expiry_time.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace cairn::actors {

/// How far a node's wall clock differs from the majority's.
struct clock_difference {
  raft::node_id node;
  std::int64_t ms = 0;  ///< positive: the node's clock is ahead
  bool operator==(const clock_difference&) const = default;
};

/// Owner: one thread.
class log_clock {
public:
  /// The local wall clock is used unchanged while it is this close to the estimate. This allows for
  /// the network delay in readings from peers.
  static constexpr unix_ms k_tolerance_ms = 1'000;
  /// A clock that differs by more is wrong.
  static constexpr unix_ms k_wrong_ms = 10'000;
  /// An older reading of another node does not count: its clock may have been corrected since.
  static constexpr std::uint64_t k_reading_ns = 10'000'000'000;
  /// For a single voter: the size of a clock jump, and how long retention waits after one.
  static constexpr unix_ms k_jump_ms = 60'000;
  static constexpr std::uint64_t k_doubt_ns = 3'600'000'000'000;

  static constexpr unix_ms k_year_2020_ms = 1'577'836'800'000;
  static constexpr std::string_view k_not_set =
      "the clock is not set: it shows a time before 2020. Appends are refused until it is set, for "
      "example by NTP; reads still work";

  /// `newest_ms`: timestamp of the newest entry. A clock before `set_from_ms` is not set.
  log_clock(raft::node_id self, unix_ms newest_ms, unix_ms set_from_ms = 0)
      : self_(self),
        set_from_ms_(set_from_ms),
        set_(set_from_ms == 0),
        confirmed_(set_),
        estimate_{newest_ms, 0},
        newest_{newest_ms, 0},
        settled_{newest_ms, 0},
        steady_{newest_ms, 0} {}

  /// At the start: the newest entry is this far ahead of what was settled when it was written.
  void keep_doubting(unix_ms ahead_ms) { settled_.ms -= std::min(settled_.ms, ahead_ms); }
  /// At the start: the first time that is known is not a jump.
  void trust_first_reading() { trusting_ = true; }

  /// This node's clocks. `monotonic_ns` never falls.
  void set_time(std::uint64_t monotonic_ns, unix_ms wall_ms);
  /// Records that `node` sent a message at `wall_ms` by its own clock.
  void heard(raft::node_id node, unix_ms wall_ms);
  /// Records that the log has an entry with this timestamp.
  void stamped(unix_ms timestamp_ms);

  /// The timestamp for a new entry. Call at least every few seconds.
  [[nodiscard]] unix_ms now(const raft::configuration& members);
  /// The time used to expire records, except those with future timestamps.
  [[nodiscard]] unix_ms settled(const raft::configuration& members);
  [[nodiscard]] expiry_time for_expiry(const raft::configuration& members);

  // These three are as of the last call of now().
  /// False until a majority has been heard, and one of its clocks was set. Until then, now() and
  /// settled() continue from the newest entry and may be far behind.
  [[nodiscard]] bool is_set() const { return set_; }
  /// Not set, and no voter with a clock that is set has been heard.
  [[nodiscard]] bool is_missing() const { return missing_; }
  /// The log's time after it last moved by more than k_jump_ms; 0: it has not.
  [[nodiscard]] unix_ms jumped_to() const { return jumped_to_ms_; }

  /// The clocks, of this node or of recently heard peers, that are off by more than k_wrong_ms.
  [[nodiscard]] std::vector<clock_difference> wrong(const raft::configuration& members);

private:
  /// A time, paired with the monotonic clock's reading at that time.
  struct moment {
    unix_ms ms = 0;
    std::uint64_t at_ns = 0;

    /// Advances to `now_ns` by one millisecond per `ns_per_ms`. The remainder carries over to the
    /// next call.
    void run_to(std::uint64_t now_ns, std::uint64_t ns_per_ms);
  };
  struct bounds {
    unix_ms earliest = 0;
    unix_ms latest = 0;
  };

  [[nodiscard]] bounds bounds_of(const raft::configuration& members) const;
  [[nodiscard]] bounds bounds_of_set(const raft::configuration& members);
  [[nodiscard]] std::optional<unix_ms> reading_of(raft::node_id node) const;
  [[nodiscard]] unix_ms time_of(const moment& reading) const;
  void watch_pace(unix_ms log_ms);

  raft::node_id self_;
  unix_ms set_from_ms_;
  bool set_;
  bool confirmed_;  // the clocks of a majority have been set
  bool missing_ = false;
  bool trusting_ = false;
  std::uint64_t now_ns_ = 0;
  std::map<raft::node_id, moment> readings_;  // this node's too
  moment estimate_;
  moment newest_;   // the newest entry; advances while it is ahead of the estimate
  moment settled_;  // the estimate without suspicious jumps
  moment steady_;   // since when the log's time has run at its present pace
  unix_ms slowdown_ = 1;
  unix_ms jumped_to_ms_ = 0;
  std::optional<std::uint64_t> jumped_at_ns_;
};

}  // namespace cairn::actors
