// How much time and space background work may take, on the disk and in the bucket.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace cairn::actors {

inline constexpr std::uint64_t k_never_ns = UINT64_MAX;
/// How often work that waits for nothing in particular looks again.
inline constexpr std::uint64_t k_look_again_ns = 1'000'000'000;
inline constexpr std::uint64_t k_rest_ns_max = 5 * k_look_again_ns;

/// How many times as long as it took a step is followed by rest.
enum class pace : std::uint8_t {
  none = 0,
  trickle = 2,   ///< like `reclaim`, but its small syncs make it half as fast
  reclaim = 4,   ///< mostly waits for the disk
  compress = 9,  ///< keeps a core busy
  search = 20,   ///< may gain nothing
};

[[nodiscard]] constexpr std::uint64_t rest_after(pace step, std::uint64_t took_ns) {
  return static_cast<std::uint64_t>(step) * took_ns;
}

/// Paces work that keeps a core busy, and that someone waits for: it rests only for appends.
class load_gauge {
public:
  /// Takes the index of the last applied entry. The log is busy from 100 entries a second.
  [[nodiscard]] pace pace_at(std::uint64_t entry, std::uint64_t now_ns) {
    const std::uint64_t entries = entry - std::exchange(entry_, entry);
    return entries > (now_ns - std::exchange(at_ns_, now_ns)) / 10'000'000 ? pace::compress
                                                                           : pace::none;
  }

private:
  std::uint64_t entry_ = 0;
  std::uint64_t at_ns_ = 0;
};

/// Sizes the steps of a rewrite. A small writer waits for each step, but heavy writers must not
/// outrun the cleaner. So a step is what they append in a quarter of a second.
/// Steps are small in an idle log too, because a writer can return at any moment.
class step_gauge {
public:
  /// Call it at least once in k_look_again_ns, with the bytes of all entries so far. Returns true
  /// if it has measured the rate anew.
  bool look(std::uint64_t applied_bytes, std::uint64_t now_ns) {
    if (now_ns < begun_ns_ + k_look_again_ns) return false;
    const std::uint64_t period_ms = (now_ns - std::exchange(begun_ns_, now_ns)) / 1'000'000;
    const std::uint64_t before_bytes = std::exchange(begun_bytes_, applied_bytes);
    quarter_bytes_ = (applied_bytes - std::min(applied_bytes, before_bytes)) * 250 / period_ms;
    return true;
  }
  [[nodiscard]] std::uint64_t wanted_bytes() const { return quarter_bytes_; }

private:
  std::uint64_t begun_ns_ = 0;
  std::uint64_t begun_bytes_ = 0;
  std::uint64_t quarter_bytes_ = 0;
};

/// Keeps files below 1 / (1 - 0.3) = 1.43 times their live records.
[[nodiscard]] constexpr bool worth_rewriting(std::uint64_t dead_bytes, std::uint64_t all_bytes) {
  return 10 * dead_bytes >= 3 * all_bytes;
}

struct disk_space {
  std::uint64_t room_bytes = UINT64_MAX;  ///< for new files, with some left for the manifest
  bool is_short = false;                  ///< the reserve is in use
};

}  // namespace cairn::actors
