#pragma once
// When the requests of a load with a fixed rate are due. A backlog is a range of their numbers, so
// it takes no memory.

#include "storage/base/check.hpp"

#include <chrono>
#include <cstdint>

namespace cairn::cli {

inline constexpr std::int64_t k_rate_max = 10'000'000;

/// Request 0 is due at `start`. Those of the warm-up have negative numbers.
class request_schedule {
public:
  using time_point = std::chrono::steady_clock::time_point;

  /// @pre `per_s` is 1 to k_rate_max
  request_schedule(time_point start, std::int64_t per_s) : start_(start), per_s_(per_s) {
    CAIRN_CHECK(per_s >= 1 && per_s <= k_rate_max, "a rate of {}", per_s);
  }

  [[nodiscard]] time_point due(std::int64_t number) const {
    return start_ + std::chrono::nanoseconds(scale_down(number, std::nano::den, per_s_));
  }

  /// The first request that is due at `time` or later.
  [[nodiscard]] std::int64_t first_from(time_point time) const {
    return -scale_down(std::chrono::nanoseconds(start_ - time).count(), per_s_, std::nano::den);
  }

private:
  // value * factor / divisor, rounded down. The plain product would overflow within a day.
  static std::int64_t scale_down(std::int64_t value, std::int64_t factor, std::int64_t divisor) {
    const std::int64_t whole = value / divisor - (value % divisor < 0 ? 1 : 0);
    return whole * factor + (value - whole * divisor) * factor / divisor;
  }

  time_point start_;
  std::int64_t per_s_;
};

}  // namespace cairn::cli
