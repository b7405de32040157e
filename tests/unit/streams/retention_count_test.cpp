#include "actors/subscriptions/retention_count.hpp"

#include <doctest/doctest.h>
#include <random>
#include <set>

namespace cairn::actors {
namespace {

/// A stream with one record in each append.
struct counted_stream {
  static constexpr int k_gap = -1;
  std::vector<int> keys;
  retention_task task;
  std::string value = "v";
  std::uint64_t lowest = 0;
  std::uint64_t compact_to = 0;
  std::uint64_t read_records = 0;

  read_outcome read(const records_query& query) {
    const auto start = std::get<record_offset>(query.page.start);
    if (start.value() < lowest)
      return {.code = errc::offset_trimmed,
              .bounds = {record_offset(lowest), record_offset(keys.size())}};
    records_reply page{.start = start, .compact_to = record_offset(compact_to)};
    std::uint64_t at = start.value();
    for (; at < keys.size() && page.frames.size() < query.page.max_records; ++at) {
      if (keys[at] == k_gap) continue;
      const std::string key = std::to_string(keys[at]);
      proto::batch_encoder batch;
      batch.append({as_byte_span(value), as_byte_span(key), {}, proto::value_kind::json, {}});
      page.frames.push_back({record_offset(at), 1, 0, {}, {}, batch.finish().payload});
    }
    page.searched_to = record_offset(at);
    read_records += page.frames.size();
    return {.reply = std::move(page)};
  }

  /// Counts, and applies the result. Returns the lowest offset.
  std::uint64_t count(std::size_t keys_max = retention_count::k_keys_max) {
    task.stable = task.next = keys.size();
    task.keys_to = task.settings.compact == 0 ? 0 : task.stable;
    retention_count one(task, keys_max);
    while (!one.is_done())
      REQUIRE(one.take(read(one.query())));
    *task.row.mutable_count() = one.found();
    task.floor = std::max(task.floor, one.found().before_offset());
    return lowest = std::max(lowest, task.floor);
  }

  [[nodiscard]] std::uint64_t expected() const {
    std::set<int> seen;
    std::uint64_t live = 0;
    for (std::uint64_t end = keys.size(); end > lowest; --end) {
      const int key = keys[end - 1];
      if (key == k_gap || (task.settings.compact != 0 && !seen.insert(key).second)) continue;
      if (++live > task.settings.retention_records) return end;
    }
    return lowest;
  }
};

}  // namespace

TEST_CASE("retention count: it agrees with a model while limits change and records expire") {
  for (unsigned seed = 0; seed < 10; ++seed) {
    std::mt19937 random(seed);
    counted_stream s;
    s.value.resize(10'000);
    s.task.settings.compact = seed % 2;
    for (int step = 0; step < 30; ++step) {
      if (step % 10 == 0) s.task.settings.retention_records = 1 + random() % 200;
      for (auto more = random() % 100; more > 0; --more)
        s.keys.push_back(random() % 3 == 0 ? counted_stream::k_gap
                                           : static_cast<int>(random() % 250));
      if (random() % 5 == 0) s.lowest += (s.keys.size() - s.lowest) / 3;
      const std::uint64_t expected = s.expected();
      REQUIRE(s.count() == expected);
    }
  }
}

TEST_CASE("retention count: without compaction it reads the new records and the oldest slice") {
  counted_stream s;
  s.task.settings.retention_records = 160'000;
  s.value.resize(30);
  s.keys.resize(170'000);
  CHECK(s.count() == 10'000);
  CHECK(s.task.row.count().slices_size() == 16);
  s.keys.resize(170'100);
  s.read_records = 0;
  CHECK(s.count() == 10'100);
  CHECK(s.read_records == 100 + 10'000);
}

TEST_CASE("retention count: it passes an accepted loss, but no damage that may be repaired") {
  retention_count one({.settings = {.retention_records = 1}, .stable = 1, .next = 1});
  CHECK_FALSE(one.take({.code = errc::corruption}));
  CHECK(one.take({.code = errc::corruption, .lost = true}));
  CHECK(one.is_done());
}

TEST_CASE("retention count: in doubt it counts only the compacted part, if the limit is older") {
  counted_stream s;
  s.task.settings = {.retention_records = 4, .compact = 1};
  s.keys = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9};
  s.task.keys_from = s.compact_to = 5;
  SUBCASE("too many keys") {
    CHECK(s.count(2) == 1);
    CHECK(s.task.row.count().wants_round());
  }
  SUBCASE("a round has overtaken it") {
    s.compact_to = 11;
    CHECK(s.count() == 1);
  }
  SUBCASE("a newer limit") {
    s.task.row.set_since_offset(6);
    CHECK(s.count(2) == 0);
  }
}

}  // namespace cairn::actors
