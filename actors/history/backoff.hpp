// Lets one kind of background work rest after a failure, without holding up the others.
#pragma once

#include "storage/base/result.hpp"

#include <algorithm>
#include <cstdint>
#include <fmt/format.h>
#include <string>

namespace cairn::actors {

/// Times are monotonic.
struct backoff {
  static constexpr std::uint64_t k_pause_ns_min = 1'000'000'000;
  static constexpr std::uint64_t k_pause_ns_max = 15 * k_pause_ns_min;

  std::uint64_t at_ns = 0;     ///< it rests until then
  std::uint64_t pause_ns = 0;  ///< doubles with each failure in a row
  std::string trouble{};       ///< for an operator; empty: none

  [[nodiscard]] bool is_due(std::uint64_t now_ns) const { return now_ns >= at_ns; }

  /// Notes the outcome of an attempt, and returns whether it was good.
  bool settle(std::uint64_t now_ns, std::string_view attempted, const status& outcome) {
    if (outcome) {
      pause_ns = 0;
      trouble.clear();
    } else {
      fail(now_ns, attempted, outcome.error());
    }
    return outcome.ok();
  }
  void fail(std::uint64_t now_ns, std::string_view attempted, const error& why) {
    pause_ns = std::clamp(2 * pause_ns, k_pause_ns_min, k_pause_ns_max);
    at_ns = now_ns + pause_ns;
    trouble = fmt::format("cannot {}: {}", attempted, why.detail);
  }
};

}  // namespace cairn::actors
