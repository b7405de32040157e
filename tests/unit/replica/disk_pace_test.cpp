#include "actors/replica/disk_pace.hpp"

#include <doctest/doctest.h>
#include <vector>

namespace cairn::actors {
namespace {

struct paced_write {
  std::uint64_t own_us = 0;
  std::uint64_t others_us = 0;  ///< 0: the followers were no majority without the leader
};

/// Repeats `pattern` for `seconds`, and returns the first verdict.
std::optional<slow_disk> verdict_on(const std::vector<paced_write>& pattern,
                                    std::uint64_t seconds = 30) {
  disk_pace pace;
  for (std::uint64_t now_ns = 0, i = 0; now_ns < seconds * 1'000'000'000; ++i) {
    const paced_write& one = pattern[i % pattern.size()];
    pace.write_begins(now_ns);
    if (one.others_us != 0) {
      pace.overtaken(now_ns + one.others_us * 1000);
      pace.overtaken(now_ns + one.own_us * 1000);
    }
    now_ns += one.own_us * 1000;
    if (const auto slow = pace.write_ends(now_ns)) return slow;
  }
  return {};
}

TEST_CASE("disk pace: a disk that is always much slower than the others is reported") {
  const slow_disk slow = verdict_on({{3'000, 400}}).value_or(slow_disk{});
  CHECK(slow.own_ns == 3'000'000);
  CHECK(slow.others_ns == 400'000);
  CHECK(verdict_on({{1'500'000, 400}}, 4));
}

TEST_CASE("disk pace: noise, short trouble and disks that are all slow are not") {
  CHECK_FALSE(verdict_on({{3'000, 400}}, 2));
  CHECK_FALSE(verdict_on({{1'900'000, 400}}, 3));
  CHECK_FALSE(verdict_on({{500, 100}}));
  CHECK_FALSE(verdict_on({{30'000, 20'000}}));
  CHECK_FALSE(verdict_on({{30'000, 0}}));
}

TEST_CASE("disk pace: a disk that stutters is reported, if that loses a quarter of the time") {
  std::vector<paced_write> second(700, {1'000, 0});
  second.push_back({400'000, 400});
  CHECK(verdict_on(second));
  CHECK_FALSE(verdict_on(second, 5));
  second.back().own_us = 150'000;
  CHECK_FALSE(verdict_on(second));
}

}  // namespace
}  // namespace cairn::actors
