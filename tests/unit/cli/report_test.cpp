#include "apps/cairn/inspect/latency_histogram.hpp"
#include "apps/session/context.hpp"
#include "apps/session/progress_bar.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <random>
#include <vector>

using namespace cairn;
using namespace cairn::cli;

TEST_CASE("progress line: shows part, rate and time left, and fits the terminal") {
  CHECK(progress_line({5000, 50'000'000, 100'000'000}, 2.0, 0, 200) ==
        " 50% [############            ] 5,000 records  47.7 MiB  23.8 MiB/s  ETA 2.0 s");
  CHECK(progress_line({5000, 50'000'000, std::nullopt}, 2.0, 0, 200) ==
        "5,000 records  47.7 MiB  23.8 MiB/s  2.0 s");
  CHECK(progress_line({5000, 50'000'000, 100'000'000}, 2.0, 0, 20).size() == 20);
  CHECK(progress_line({500'000, 50'000'000, 100'000'000}, 304.0, 0, 80).ends_with("5 min 4 s"));
  CHECK(progress_line({0, 0, 10}, 0.0, 0, 200) ==
        "  0% [                        ] 0 records  0 B  0 B/s");
  CHECK(progress_line({1, 20, 10}, 1.0, 0, 200).find("100%") == 0);
}

TEST_CASE("progress line: says what it waits for once nothing has moved for a while") {
  const progress file{5000, 50'000'000, 100'000'000, "no leader is known"};
  CHECK(progress_line(file, 9.0, 1.9, 200).find("stalled") == std::string::npos);
  CHECK(progress_line(file, 9.0, 7.0, 200) ==
        " 50% [############            ] 5,000 records  47.7 MiB  "
        "stalled for 7.0 s: no leader is known");
  const progress pipe{5, 50, std::nullopt, "waiting for input"};
  CHECK(progress_line(pipe, 90.0, 61.0, 200) ==
        "5 records  50 B  stalled for 1 min 1 s: waiting for input");
}

TEST_CASE("latency histogram: quantiles are within 1.6 % of the sorted truth") {
  std::mt19937_64 random(7);
  latency_histogram histogram;
  std::vector<std::uint64_t> values;
  for (int i = 0; i < 100'000; ++i) {
    const auto value = random() >> (random() % 60);
    values.push_back(value);
    histogram.add(value);
  }
  std::sort(values.begin(), values.end());
  for (const double part : {0.0, 0.01, 0.5, 0.9, 0.99, 0.999, 1.0}) {
    const auto rank =
        std::clamp<std::int64_t>(static_cast<std::int64_t>(part * 100'000 + 0.5) - 1, 0, 99'999);
    const auto truth = static_cast<double>(values[static_cast<std::size_t>(rank)]);
    const auto found = static_cast<double>(histogram.quantile_ns(part));
    CAPTURE(part);
    CHECK(found >= truth);
    CHECK(found <= truth * 1.016 + 1);
  }
  CHECK(histogram.max_ns() == values.back());
  CHECK(latency_histogram().quantile_ns(0.5) == 0);
}
