// When a node erases. It works in rounds, and each erases all that was dead when it began. One
// begins every third of the deadline, so a round may take nearly two thirds.
#pragma once

#include "actors/state/streams/log_control.hpp"
#include "actors/streams/stream_messages.hpp"

#include <algorithm>
#include <cstdint>

namespace cairn::actors {

/// Pure. Owner: one thread.
class erasure_schedule {
public:
  /// 0: no round is ever due.
  explicit erasure_schedule(std::uint64_t within_ms)
      : within_ns_(std::min(within_ms, k_within_ms_max) * k_ms_ns) {}

  /// How often to ask is_due().
  [[nodiscard]] std::uint64_t look_ns() const {
    return within_ns_ == 0 ? k_second_ns : std::min(within_ns_ / 10, k_second_ns);
  }

  /// The wall clock makes a member erase at once what was deleted while it was down. The monotonic
  /// one keeps the deadline if the other is wrong.
  [[nodiscard]] bool is_due(const erased_point& last, const applied_point& applied, unix_ms wall_ms,
                            std::uint64_t now_ns) const {
    if (within_ns_ == 0 || applied.entry.index <= last.index || now_ns < rest_until_ns_)
      return false;
    const auto apart_ms = static_cast<std::uint64_t>(std::max(wall_ms, last.time_ms) -
                                                     std::min(wall_ms, last.time_ms));
    return apart_ms >= period_ns() / k_ms_ns || (has_begun_ && now_ns - begun_ns_ >= period_ns());
  }

  void begin(std::uint64_t now_ns) {
    has_begun_ = true;
    begun_ns_ = now_ns;
  }
  /// A member that catches up, or cannot finish, is due again at once. It gets a tenth of the time.
  void end(std::uint64_t now_ns) {
    rest_until_ns_ = begun_ns_ + std::min(period_ns(), std::max(k_second_ns, 10 * age_ns(now_ns)));
  }

  [[nodiscard]] std::uint64_t age_ns(std::uint64_t now_ns) const { return now_ns - begun_ns_; }
  /// From then on, the running round no longer rests, and no longer waits for other members.
  [[nodiscard]] std::uint64_t urgent_ns() const { return begun_ns_ + within_ns_ / 4; }
  /// Followers get this long to fetch the entries that the round removes. Otherwise each round
  /// would make one that lags a little copy the whole state.
  [[nodiscard]] std::uint64_t grace_ns() const {
    return std::min(within_ns_ / 10, 30 * k_second_ns);
  }
  /// Until the running round looks again at something that it waits for.
  [[nodiscard]] std::uint64_t wait_ns(std::uint64_t now_ns) const {
    return std::clamp(age_ns(now_ns) / 8, 10 * k_ms_ns, k_second_ns);
  }

private:
  static constexpr std::uint64_t k_ms_ns = 1'000'000;
  static constexpr std::uint64_t k_second_ns = 1000 * k_ms_ns;
  /// A century, so that nanoseconds do not overflow.
  static constexpr std::uint64_t k_within_ms_max = std::uint64_t{36'500} * 86'400'000;

  [[nodiscard]] std::uint64_t period_ns() const { return within_ns_ / 3; }

  std::uint64_t within_ns_;
  bool has_begun_ = false;
  std::uint64_t begun_ns_ = 0;
  std::uint64_t rest_until_ns_ = 0;
};

}  // namespace cairn::actors
