#include "apps/cairn/inspect/request_schedule.hpp"

#include <doctest/doctest.h>

TEST_CASE("request schedule: does not drift or overflow, from an hour of warm-up to a day") {
  using namespace std::chrono_literals;
  const std::chrono::steady_clock::time_point start(1000h);
  for (const std::int64_t rate : {1L, 3L, 7L, 1000L, 999'983L, cairn::cli::k_rate_max}) {
    CAPTURE(rate);
    const cairn::cli::request_schedule schedule(start, rate);
    for (const std::int64_t second : {-3600, -1, 0, 1, 86'400}) {
      CHECK(schedule.due(second * rate) == start + second * 1s);
      for (std::int64_t number = second * rate - 3; number < second * rate + 3; ++number) {
        CHECK(schedule.first_from(schedule.due(number)) == number);
        CHECK(schedule.first_from(schedule.due(number) + 1ns) == number + 1);
      }
    }
  }
}
