#include "actors/replica/disk_pace.hpp"

#include <utility>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_crawling_writes_min = 3;

}  // namespace

std::optional<slow_disk> disk_pace::write_ends(std::uint64_t now_ns) {
  const std::optional<write> ended = std::exchange(write_, {});
  if (!ended) return {};
  if (period_.writes++ == 0) period_.begun_ns = ended->begun_ns;
  const std::uint64_t own_ns = now_ns - ended->begun_ns;
  const std::uint64_t others_ns = ended->overtaken_ns.value_or(now_ns) - ended->begun_ns;
  if (own_ns >= 2 * others_ns && own_ns >= others_ns + k_excess_ns_min) {
    ++period_.slow_writes;
    period_.sums.own_ns += own_ns;
    period_.sums.others_ns += others_ns;
  }
  // A disk that is slow enough would take minutes for the writes of a period.
  const bool crawls = period_.writes < k_writes_min &&
                      period_.slow_writes >= k_crawling_writes_min &&
                      period_.sums.own_ns >= k_period_ns;
  const bool is_over = period_.writes >= k_writes_min && now_ns >= period_.begun_ns + k_period_ns;
  if (!crawls && !is_over) return {};
  const period judged = std::exchange(period_, {});
  const std::uint64_t lost_ns = judged.sums.own_ns - judged.sums.others_ns;
  const bool loses_time = 100 * lost_ns >= k_lost_percent * (now_ns - judged.begun_ns);
  const bool stutters = std::exchange(has_lost_time_, loses_time) && loses_time;
  const bool is_slow = 100 * judged.slow_writes >= k_slow_percent * judged.writes;
  if (!crawls && !stutters && !is_slow) return {};
  return slow_disk{judged.sums.own_ns / judged.slow_writes,
                   judged.sums.others_ns / judged.slow_writes};
}

}  // namespace cairn::actors
