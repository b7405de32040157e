// Tables with many rows: how they are held, checked, mended and joined.
#include "actors/streams/upkeep/rewrite_choice.hpp"
#include "storage/files/second_copy.hpp"
#include "storage/runs/table_mending.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/table_bytes.hpp"

#include <doctest/doctest.h>
#include <random>

namespace cairn::testing::packed_runs_test {

using storage::packed_runs;
using storage::run;

TEST_CASE("packed runs: fields of every width come back, and sorts are stable") {
  std::mt19937_64 random(1);
  std::vector<run> runs;
  for (unsigned bits = 0; bits <= 64; ++bits) {
    const std::uint64_t base = random();
    const auto any = [&] { return base + (bits == 0 ? 0 : random() >> (64 - bits)); };
    for (int i = 0; i < 250; ++i)
      runs.push_back({any(), any(), 1, any(), any(), any(), any(), any(), any(), any(), any(), 0,
                      static_cast<std::uint32_t>(any()), any(), any(), any(), any(), any(), any()});
  }
  const packed_runs packed(runs);
  CHECK(packed.slice(0, SIZE_MAX) == runs);
  CHECK(packed.slice(255, 2) == std::vector{runs[255], runs[256]});
  for (const auto& [key, field] : {std::pair(packed_runs::key::stream, &run::stream),
                                   std::pair(packed_runs::key::position, &run::position)}) {
    std::multimap<std::uint64_t, std::uint32_t> sorted;
    for (std::uint32_t i = 0; i < runs.size(); ++i)
      sorted.emplace(runs[i].*field, i);
    CHECK(std::ranges::equal(packed.order_by(key), sorted, {}, {},
                             [](const auto& one) { return one.second; }));
    CHECK(packed_runs().order_by(key).empty());
  }
}

TEST_CASE("run table: one that takes many steps is read, checked and mended whole") {
  std::vector<run> runs(40'001);
  for (std::uint64_t i = 0; i < runs.size(); ++i)
    runs[i] = {.stream = 1 + i % 1000, .offset = i / 1000, .count = 1, .position = i, .size = 9};
  storage::run_file_info info{.number = 1, .end = runs.size()};
  const std::string good = table_bytes(runs, info);
  sim_env env(1);
  const storage::run_file table(env, "/t", info);
  const std::string copy_path = storage::copy_path(table.path);
  env.put_file(table.path, as_byte_span(good));
  REQUIRE(table.verify().ok());
  CHECK(std::ranges::equal(table.rows_from(7)->slice(0, SIZE_MAX), std::span(runs).subspan(7)));
  REQUIRE(storage::check_table(env, table).ok());
  const std::string copy(as_text(env.bytes(copy_path)));

  // Some rows are then only in the first list, some only in the second, and some in both.
  env.put_file(
      copy_path,
      as_byte_span(std::string(copy).replace(0, 300'000, 20'000, 'x').append(280'000, 'x')));
  std::string bytes = good;
  bytes[100'000] ^= 1;
  bytes[info.directory_at - 1] ^= 1;
  env.put_file(table.path, as_byte_span(bytes));
  CHECK(table.verify().code() == errc::corruption);
  CHECK(storage::check_table(env, table).code() == errc::corruption);
  const auto found = storage::recover_runs(env, table);
  REQUIRE(found.ok());
  REQUIRE(storage::rewrite_table(env, table, *found).ok());
  REQUIRE(storage::check_table(env, table).ok());
  CHECK(std::ranges::equal(as_text(env.bytes(table.path)), good));
  CHECK(std::ranges::equal(as_text(env.bytes(copy_path)), copy));
}

TEST_CASE("planner: small records between large dead ones do not all go to one file") {
  actors::table_facts table;
  table.run_bytes = table.log_bytes = 64 * k_mib_bytes;
  table.live_bytes = k_mib_bytes;
  table.dead_bytes = 63 * k_mib_bytes;
  table.live_runs = 100'000;
  const actors::table_census census(std::vector(50, table));
  const actors::table_layout now{.tables = census, .file_bytes_max = 64 * k_mib_bytes};
  CHECK(now.one_segment({0, 50}).end == 5);
}

}  // namespace cairn::testing::packed_runs_test
