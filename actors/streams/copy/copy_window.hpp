// How many portions a copy asks for at once. With one for each round trip, a distant link would be
// idle most of the time. With more than it carries in a second, a slow one would hold up the log's
// entries, which share it.
#pragma once

#include "storage/base/units.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>

namespace cairn::actors {

inline constexpr std::uint64_t k_portion_bytes = k_mib_bytes;
/// Twice the window of replication. Two requests may be open.
inline constexpr std::uint32_t k_portions_max = 8;

/// Pure. Owner: one thread.
class copy_window {
public:
  /// For the next request. Answers with `sizes` are tiny, so the link's speed does not matter.
  [[nodiscard]] std::uint32_t portions(bool sizes) const {
    if (!is_distant_) return 1;
    return sizes ? k_portions_max : portions_;
  }

  void asked(std::uint64_t now_ns) {
    awaits_first_ = true;
    asked_ns_ = now_ns;
    bytes_ = 0;
  }
  /// True if the next request should be on its way before this one has all its answers.
  [[nodiscard]] bool overlaps() const { return is_distant_ && portions_ >= k_portions_max / 2; }
  /// `is_last`: of the answers to that request.
  void answered(std::uint64_t bytes, bool is_last, std::uint64_t now_ns) {
    constexpr std::uint64_t k_distant_ms = 10;
    const std::uint64_t took_ms = (now_ns - asked_ns_) / 1'000'000;
    if (std::exchange(awaits_first_, false)) is_distant_ = took_ms >= k_distant_ms;
    bytes_ += bytes;
    if (!is_last || !is_distant_) return;
    const auto in_a_second = static_cast<std::uint32_t>(std::clamp<std::uint64_t>(
        bytes_ * 1000 / (took_ms + 1) / k_portion_bytes, 1, k_portions_max));
    // A quick answer with few bytes is the end of a file, and no sign of a slow link.
    portions_ = took_ms > 1000 ? in_a_second : std::max(portions_, in_a_second);
    asked_ns_ = now_ns;  // for a request that is open already; it says nothing of the distance
    bytes_ = 0;
  }
  /// An answer is overdue.
  void shrink() { portions_ = 1; }

private:
  std::uint32_t portions_ = 1;
  bool is_distant_ = false;
  bool awaits_first_ = true;
  std::uint64_t asked_ns_ = 0;
  std::uint64_t bytes_ = 0;  // since then
};

}  // namespace cairn::actors
