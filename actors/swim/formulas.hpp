#pragma once
// The formulas of SWIM and Lifeguard, kept separate for testing.

#include "actors/swim/config.hpp"

#include <cstddef>
#include <cstdint>

namespace cairn::swim {

/// How often a claim is passed on in a group of `members` (SWIM 4.1: a multiple of log n reaches
/// everybody with high probability). At least lambda.
[[nodiscard]] std::uint32_t retransmit_limit(const config& c, std::size_t members);

/// Number of further accusers that count in a group of `members`. 0 if the group is too small.
[[nodiscard]] std::uint32_t confirmations_wanted(const config& c, std::size_t members);

struct suspicion_range {
  std::uint64_t min_ms = 0;
  std::uint64_t max_ms = 0;
};
/// Min and Max of Lifeguard IV-B for a group of `members`.
[[nodiscard]] suspicion_range suspicion_bounds(const config& c, std::size_t members);

/// Suspicion timeout after C of K wanted confirmations, not counting the first accuser (Lifeguard
/// IV-B): max(Min, Max - (Max - Min) * log(C + 1) / log(K + 1)). Min if K is 0.
[[nodiscard]] std::uint64_t suspicion_timeout_ms(suspicion_range range, std::uint32_t confirmations,
                                                 std::uint32_t wanted);

/// Time until the next full sync. Above 32 members it doubles whenever the group doubles, to offset
/// the longer member list.
[[nodiscard]] std::uint64_t full_sync_interval_ms(const config& c, std::size_t members);

/// How well this member itself seems to work (Lifeguard IV-A, "local health multiplier").
class local_health {
public:
  explicit local_health(std::uint32_t score_max) : score_max_(score_max) {}

  /// Positive: worse. Stays within [0, score_max].
  void change(int by);
  [[nodiscard]] std::uint32_t score() const { return score_; }
  /// `ms` times (score + 1).
  [[nodiscard]] std::uint64_t scaled(std::uint32_t ms) const {
    return std::uint64_t{ms} * (score_ + 1);
  }

private:
  std::uint32_t score_max_;
  std::uint32_t score_ = 0;
};

}  // namespace cairn::swim
