// Clocks that jump by days and years, and clusters that are idle as long.
#include "storage/log/log_reader.hpp"
#include "storage/log/verify.hpp"
#include "tests/unit/storage/log_entries.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <limits>

using namespace cairn;
using namespace cairn::testing;

namespace {

constexpr unix_ms k_day_ms = 24 * 60 * 60 * 1000;
constexpr unix_ms k_now_ms = 1'800'000'000'000;

status append_at(segmented_log& log, unix_ms time_ms, frame_kind kind = frame_kind::data) {
  auto frame = next_frame(log, 1, fmt::format("entry {}", log.next_index().value()), kind);
  frame.timestamp_ms = time_ms;
  const auto appended = log.append({&frame, 1});
  if (!appended) return appended.error();
  return log.sync();
}

}  // namespace

TEST_CASE("time: a log that was idle for weeks or years before its first record takes it") {
  for (const unix_ms days : {1, 49, 50, 51, 365, 36'500}) {
    for (const bool reserved : {false, true}) {
      CAPTURE(days);
      CAPTURE(reserved);
      sim_env env(1);
      auto log = open_log(env);
      must(append_at(*log, k_now_ms, frame_kind::config));
      must(append_at(*log, k_now_ms, frame_kind::no_op));
      if (reserved) must(log->reserve(1000));
      const auto later = k_now_ms + days * k_day_ms;
      must(append_at(*log, later));
      // And then it is idle again, with elections.
      must(append_at(*log, later + days * k_day_ms, frame_kind::no_op));
      must(append_at(*log, later + 2 * days * k_day_ms, frame_kind::no_op));
      must(append_at(*log, later + 3 * days * k_day_ms));
      CHECK(log->segments().size() == (days < 49 ? 1 : days == 49 ? 3 : 5));
      log.reset();
      env.crash();
      log = open_log(env, true);
      const auto reader = log->reader();
      const auto entries = reader->read_entries(log_index(1), {});
      REQUIRE(entries.ok());
      REQUIRE(entries->size() == 6);
      CHECK((*entries)[2].header.timestamp_ms == later);
      CHECK((*entries)[5].payload.text() == "entry 6");
      const auto checked = storage::verify_log(env, "/log", {});
      REQUIRE(checked.ok());
      CHECK_FALSE(checked->damaged());
    }
  }
}

TEST_CASE("time: segments without records are trimmed like others") {
  sim_env env(1);
  auto log = open_log(env, true);
  must(append_at(*log, k_now_ms));
  for (int i = 1; i <= 5; ++i)
    must(append_at(*log, k_now_ms + i * 100 * k_day_ms, frame_kind::no_op));
  must(append_at(*log, k_now_ms + 600 * k_day_ms));
  REQUIRE(log->segments().size() == 7);
  REQUIRE(log->publisher().publish(log_index(7)).ok());
  must(log->trim_prefix(record_offset(1)));
  CHECK(log->lowest_offset() == record_offset(1));
  CHECK(log->reader()->read_entries(log_index(7), {})->size() == 1);
  log.reset();
  env.crash();
  log = open_log(env, true);
  CHECK(log->reader()->read_entries(log_index(7), {})->size() == 1);
  CHECK(log->next_index() == log_index(8));
}

TEST_CASE("time: the first and the last moment that a clock can show are taken") {
  constexpr auto k_last = std::numeric_limits<unix_ms>::max();
  sim_env env(1);
  auto log = open_log(env, true);
  for (const unix_ms time : {unix_ms{0}, unix_ms{1}, k_now_ms, k_last - 1, k_last, k_last})
    must(append_at(*log, time));
  REQUIRE(log->publisher().publish(log_index(6)).ok());
  for (int i = 0; i < 2; ++i) {
    const auto reader = log->reader();
    CHECK(reader->read_entries(log_index(1), {})->size() == 6);
    log.reset();
    env.crash();
    log = open_log(env, true);
  }
  CHECK(append_at(*log, k_now_ms).code() == errc::invalid_argument);
  CHECK_FALSE(log->fenced());
}
