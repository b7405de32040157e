#include "storage/log/segmented_log.hpp"

#include "storage/files/block_file.hpp"
#include "storage/log/background_work.hpp"
#include "storage/log/log_reader.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/published_log.hpp"

#include <algorithm>
#include <atomic>
#include <doctest/doctest.h>
#include <string>
#include <thread>
#include <vector>

using namespace cairn;
using namespace cairn::storage;
using cairn::testing::sim_env;

namespace {

log_config small_segments() {
  log_config config;
  config.segment_bytes = 4 * k_kib_bytes;
  config.prefill_bytes = 4 * k_kib_bytes;
  return config;
}

std::unique_ptr<segmented_log> open_log(sim_env& env, recovery_report& report) {
  report = {};
  auto log = cairn::testing::open_published(env, "/log", small_segments(), report);
  REQUIRE_MESSAGE(log.ok(), (log.ok() ? "" : log.error().detail));
  return std::move(*log);
}

frame_input next_frame(const segmented_log& log, const std::string& payload, unix_ms time = 0) {
  frame_input frame;
  frame.term = term_id(1);
  frame.index = log.next_index();
  frame.timestamp_ms = std::max(log.last_timestamp_ms(), time);
  frame.record_count = 1;
  frame.payload = {shared_bytes::copy_of(as_byte_span(payload))};
  return frame;
}

void append_one(segmented_log& log, const std::string& payload, unix_ms time = 0) {
  const auto frame = next_frame(log, payload, time);
  REQUIRE(log.append({&frame, 1}).ok());
  REQUIRE(log.sync().ok());
  cairn::testing::publish_all(log);
}

std::string value_at(const segmented_log& log, std::uint64_t offset) {
  for (log_index at(offset + 1);; at = at.next()) {  // some entries have no record
    const auto got = log.reader()->read_entries(at, {.bytes_max = 1});
    REQUIRE_MESSAGE(got.ok(), (got.ok() ? "" : got.error().detail));
    REQUIRE(got->size() == 1);
    if (got->front().header.next_offset().value() > offset)
      return std::string(got->front().payload.text());
  }
}

std::string numbered(std::uint64_t i) {
  return "record number " + std::to_string(i) + std::string(80, 'x');
}

void fill(segmented_log& log, std::uint64_t first, std::uint64_t count) {
  for (std::uint64_t i = first; i < first + count; ++i) {
    append_one(log, numbered(i), static_cast<unix_ms>(1000 + i * 10));
  }
}

void check_all(const segmented_log& log, std::uint64_t first, std::uint64_t end) {
  std::uint64_t size_bytes = 0;
  for (const auto& part : log.segments())
    size_bytes += part.size_bytes;
  CHECK(log.size_bytes() == size_bytes);
  CHECK(log.next_offset().value() == end);
  for (std::uint64_t i = first; i < end; ++i)
    CHECK(value_at(log, i) == numbered(i));
}

}  // namespace

TEST_CASE("segmented log: what was synced is read back across segments and restarts") {
  sim_env env(1);
  recovery_report report;
  auto log = open_log(env, report);
  fill(*log, 0, 200);
  CHECK(log->segments().size() > 3);
  check_all(*log, 0, 200);

  SUBCASE("after a graceful close, without a scan") {
    REQUIRE(log->close().ok());
    log = open_log(env, report);
    CHECK(report.clean);
    CHECK(report.scanned_bytes == 0);
    CHECK(report.rebuilt_indexes == 0);
  }
  SUBCASE("after a killed process") {
    log.reset();
    log = open_log(env, report);
    CHECK_FALSE(report.clean);
  }
  SUBCASE("after a power cut") {
    env.crash();
    log.reset();
    log = open_log(env, report);
    CHECK_FALSE(report.clean);
  }
  SUBCASE("with background work done") {
    while (log->background()->run_one()) {
    }
    check_all(*log, 0, 200);
    REQUIRE(log->close().ok());
    log = open_log(env, report);
    CHECK(report.clean);
  }
  check_all(*log, 0, 200);
  fill(*log, 200, 100);
  check_all(*log, 0, 300);
}

TEST_CASE("segmented log: a range read stops at its budgets and never splits a frame") {
  sim_env env(2);
  recovery_report report;
  auto log = open_log(env, report);
  fill(*log, 0, 100);
  const auto reader = log->reader();
  CHECK(reader->read_entries(log_index(3), {.before = log_index(13)})->size() == 10);
  CHECK(reader->read_entries(log_index(1), {})->size() == 100);
  CHECK(reader->read_entries(log_index(5), {.bytes_max = 1})->size() == 1);
  CHECK(reader->read_entries(log_index(101), {})->empty());
}

TEST_CASE("segmented log: a trimmed prefix is gone and stays gone") {
  sim_env env(4);
  recovery_report report;
  auto log = open_log(env, report);
  fill(*log, 0, 200);
  const auto before = log->segments().size();
  REQUIRE(log->trim_prefix(record_offset(101)).ok());
  CHECK(log->segments().size() < before);
  CHECK(log->reader()->read_entries(log_index(1), {}).code() == errc::invalid_argument);
  check_all(*log, 101, 200);
  CHECK(log->trim_prefix(record_offset(201)).code() == errc::invalid_argument);
  env.crash();
  log.reset();
  log = open_log(env, report);
  CHECK(log->lowest_offset().value() == 101);
  check_all(*log, 101, 200);
  REQUIRE(log->trim_prefix(log->segments().back().base_offset).ok());
  CHECK(log->size_bytes() <= 4096);
  fill(*log, 200, 150);
  check_all(*log, log->lowest_offset().value(), 350);
}

TEST_CASE("segmented log: a truncated suffix is gone and can be written again") {
  sim_env env(5);
  recovery_report report;
  auto log = open_log(env, report);
  fill(*log, 0, 50);
  // Appended but not published, as on a follower.
  for (std::uint64_t i = 50; i < 150; ++i) {
    const auto frame = next_frame(*log, "to be removed " + std::string(80, 'y'), 5000);
    REQUIRE(log->append({&frame, 1}).ok());
  }
  REQUIRE(log->sync().ok());
  SUBCASE("across segments") {
    REQUIRE(log->truncate_suffix(log_index(51)).ok());
  }
  SUBCASE("in steps, and through a crash") {
    REQUIRE(log->truncate_suffix(log_index(149)).ok());
    REQUIRE(log->truncate_suffix(log_index(70)).ok());
    REQUIRE(log->truncate_suffix(log_index(51)).ok());
    env.crash();
    log.reset();
    log = open_log(env, report);
  }
  check_all(*log, 0, 50);
  fill(*log, 50, 100);
  check_all(*log, 0, 150);
  env.crash();
  log.reset();
  log = open_log(env, report);
  check_all(*log, 0, 150);
}

TEST_CASE("segmented log: entries of every kind are read by index, records by offset") {
  sim_env env(6);
  recovery_report report;
  auto log = open_log(env, report);
  auto no_op = next_frame(*log, "");
  no_op.kind = frame_kind::no_op;
  no_op.record_count = 0;
  REQUIRE(log->append({&no_op, 1}).ok());
  fill(*log, 0, 60);
  const auto entries = log->reader()->read_entries(log_index(1), {});
  REQUIRE(entries.ok());
  CHECK(entries->size() == 61);
  CHECK(entries->front().header.kind == frame_kind::no_op);
  check_all(*log, 0, 60);
  CHECK(log->reader()->read_entries(log_index(62), {})->empty());
}

TEST_CASE("block writer: a large write is synced in steps, like many small ones") {
  constexpr std::size_t k_step = 1000;
  std::string bytes;
  while (bytes.size() < 10 * k_step + 1)
    bytes += std::to_string(bytes.size());
  const auto changes_by = [&](std::size_t piece_bytes) {
    sim_env env(1);
    REQUIRE(env.make_directories("/d").ok());
    block_writer to(env, "/d/file", k_step);
    for (std::size_t at = 0; at < bytes.size(); at += piece_bytes)
      to.add_bytes(std::string_view(bytes).substr(at, piece_bytes));
    REQUIRE(to.finish().ok());
    const auto read = block_reader(env, "/d/file").bytes(0, to.size_bytes());
    REQUIRE(read.ok());
    CHECK(std::string(read->text()) == bytes);
    return env.operations();
  };
  CHECK(changes_by(bytes.size()) == changes_by(100));
}

TEST_CASE(
    "segmented log: no zeros are written ahead of large syncs, and soon again of small ones") {
  sim_env env(1);
  auto config = small_segments();
  config.segment_bytes = config.prefill_bytes = 2 * k_mib_bytes;
  recovery_report report;
  auto opened = cairn::testing::open_published(env, "/log", config, report);
  REQUIRE(opened.ok());
  auto& log = **opened;
  const auto work = [&] {
    while (log.background()->run_one()) {
    }
  };
  const auto spares = [&] {
    const auto names = env.names("/log");
    return std::count_if(names.begin(), names.end(),
                         [](const auto& name) { return name.ends_with(".spare"); });
  };
  const auto changes_by = [&](std::size_t bytes) {
    const auto before = env.operations();
    append_one(log, std::string(bytes, 'v'));
    return env.operations() - before;
  };
  append_one(log, "first");
  work();
  CHECK(spares() == 1);
  while (log.segment_count() < 4) {
    append_one(log, std::string(100 * k_kib_bytes, 'v'));
    work();
  }
  CHECK(spares() == 0);
  const auto large = changes_by(100 * k_kib_bytes);
  CHECK(changes_by(100) == large);  // one among large ones
  int with_zeros = 0;
  for (int i = 0; i < 4; ++i)
    with_zeros += changes_by(100) > large ? 1 : 0;
  CHECK(with_zeros == 1);
  for (int i = 0; i < 100; ++i)
    CHECK(changes_by(4000) == large);
  REQUIRE(log.roll().ok());
  append_one(log, "next");
  work();
  CHECK(spares() == 1);
  REQUIRE(log.close().ok());
}

TEST_CASE("log: the next segment gets its zeros while the active one is written") {
  sim_env env(1);
  storage::log_config config;
  config.segment_bytes = 8 * k_mib_bytes;
  storage::recovery_report report;
  auto opened = cairn::testing::open_published(env, "/log", config, report);
  REQUIRE(opened.ok());
  auto& log = **opened;
  const auto background_changes = [&](std::size_t segments, int appends) {
    std::uint64_t changes = 0;
    for (; appends > 0 && log.segment_count() < segments; --appends) {
      append_one(log, std::string(16 * k_kib_bytes, 'v'));
      const auto before = env.operations();
      while (log.background()->run_one()) {
      }
      changes += env.operations() - before;
    }
    return changes;
  };
  background_changes(2, 1000);
  const std::uint64_t first = background_changes(3, 200);
  CHECK(first > 10);
  CHECK(background_changes(3, 200) >= first - 3);
  REQUIRE(log.close().ok());
}

TEST_CASE("log: its last record can be read while more are published") {
  sim_env env;
  recovery_report report;
  const auto log = open_log(env, report);
  append_one(*log, "first");
  std::atomic<bool> stop = false;
  std::string trouble;
  std::thread reads([&] {
    const auto reader = log->reader();
    while (!stop && trouble.empty()) {
      const auto got =
          reader->read_entries(log_index(reader->end_offset().value()), {.published_only = true});
      if (!got) trouble = got.error().detail;
    }
  });
  for (int i = 0; i < 15'000; ++i)
    append_one(*log, "more");
  stop = true;
  reads.join();
  CHECK(trouble == "");
}
