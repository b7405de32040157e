#include "apps/cairn/read/read_start.hpp"

#include "net/text/rfc3339.hpp"

#include <doctest/doctest.h>
#include <string>

TEST_CASE("start time: dates and ordinary times are UTC unless they name a zone") {
  const auto ms_of = [](const std::string& text) {
    return cairn::net::parse_time(cairn::cli::http_time_of(text).value_or("")).value_or(-1);
  };
  constexpr cairn::unix_ms k_day_ms = 1'767'312'000'000;
  for (const std::string day :
       {"2026-01-02", "2026/1/2", "2026.01.02", "2026-01-02Z", "2026-01-02 UTC", "1767312000000"})
    CHECK_MESSAGE(ms_of(day) == k_day_ms, day);
  for (const std::string time :
       {"T09:30", " 9:30", " 09:30:00", "T09:30Z", " 09:30:00 UTC", " 10:30:00 +0100", " 10:30+01",
        "T04:00:00-05:30", " 09:30:00,000123456+00:00"})
    CHECK_MESSAGE(ms_of("2026-01-02" + time) == k_day_ms + 34'200'000, time);
  for (const std::string bad :
       {"", "soon", "01/02/2026", "26-01-02", "2026-02-30", "2026-01", "2026-01/02", "2026-01-023",
        "2026-01-02 9", "2026-01-02 24:00", "2026-01-02 09:30 CET", "2026-01-02 09:30 pm", "-5"})
    CHECK_MESSAGE(!cairn::cli::http_time_of(bad), bad);
}

TEST_CASE("start time: an age counts back from now, and needs a unit in each part") {
  using cairn::cli::moment_of;
  for (const std::string age : {"90m", "1h30m", "-90m", "90m ago", "5400s"}) {
    const auto before = moment_of("now").value_or(0);
    const auto now = moment_of(age).value_or(0) + 5'400'000;
    CHECK_MESSAGE((before <= now && now <= moment_of("now")), age);
  }
  CHECK(moment_of("2026-01-02") == 1'767'312'000'000);
  CHECK(moment_of("999999d") == 0);
  for (const std::string bad : {"", "-", "h", "-5", "1h30", "1.5h", "1M", "1 h", " ago"})
    CHECK_MESSAGE(!moment_of(bad), bad);
}
