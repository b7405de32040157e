// The log's syncs of about the last minute, for operators.
#pragma once

#include <array>
#include <cstdint>

namespace cairn::actors {

/// Pure; one thread. Times must not go back.
class recent_syncs {
public:
  struct sums {
    std::uint64_t count = 0;
    std::uint64_t ns = 0;
    std::uint64_t bytes = 0;
  };

  void add(std::uint64_t took_ns, std::uint64_t bytes, std::uint64_t now_ns) {
    const std::uint64_t number = now_ns / k_period_ns;
    period& now = periods_.at(number % periods_.size());
    if (now.number != number) now = {number, {}};
    now.has = {now.has.count + 1, now.has.ns + took_ns, now.has.bytes + bytes};
  }

  [[nodiscard]] sums total(std::uint64_t now_ns) const {
    sums all;
    for (const period& one : periods_) {
      if (one.number + periods_.size() <= now_ns / k_period_ns) continue;
      all = {all.count + one.has.count, all.ns + one.has.ns, all.bytes + one.has.bytes};
    }
    return all;
  }

  /// Each period counts by the time that its syncs took, so that many quick ones of the past do not
  /// hide a disk that is slow now.
  [[nodiscard]] std::uint64_t mean_ns(std::uint64_t now_ns) const {
    std::uint64_t weighted_ns = 0;
    std::uint64_t all_ms = 0;
    for (const period& one : periods_) {
      if (one.has.count == 0 || one.number + periods_.size() <= now_ns / k_period_ns) continue;
      const std::uint64_t busy_ms = one.has.ns / 1'000'000 + 1;
      weighted_ns += one.has.ns / one.has.count * busy_ms;
      all_ms += busy_ms;
    }
    return all_ms == 0 ? 0 : weighted_ns / all_ms;
  }

private:
  static constexpr std::uint64_t k_period_ns = 2'000'000'000;

  struct period {
    std::uint64_t number = 0;
    sums has;
  };

  std::array<period, 30> periods_{};
};

}  // namespace cairn::actors
