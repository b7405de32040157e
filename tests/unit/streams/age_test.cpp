// Upkeep among many files: what it costs, and what its shortcuts must not miss.
#include "tests/unit/streams/stored_streams.hpp"

#include <numeric>

namespace cairn::testing::age_test {

/// Makes a random change, and returns the arguments for splice().
auto splice_model(std::vector<std::uint64_t>& model, sim_random& random, std::uint64_t most) {
  const std::size_t first = random.one_in(4) ? model.size() : random.below(model.size() + 1);
  const std::size_t count = std::min(random.below(most), model.size() - first);
  std::vector<std::uint64_t> added(random.below(most));
  std::ranges::generate(added, [&] { return random.below(300); });
  const auto at = model.begin() + static_cast<std::ptrdiff_t>(first);
  model.insert(model.erase(at, at + static_cast<std::ptrdiff_t>(count)), added.begin(),
               added.end());
  return std::tuple(first, count, added);
}

TEST_CASE("shared list: it changes like a vector, and its copies stay as they are") {
  sim_random random(1);
  for (int round = 0; round < 50; ++round) {
    shared_list<std::uint64_t, 3> list;
    std::vector<std::uint64_t> model;
    for (int step = 0; step < 30; ++step) {
      const std::pair before(list, model);
      const auto [first, count, added] = splice_model(model, random, 8);
      list.splice(first, count, added);
      REQUIRE(std::ranges::equal(list, model));
      REQUIRE(std::ranges::equal(before.first, before.second));
    }
  }
}

TEST_CASE("census: its sums and searches agree with a look at each table") {
  sim_random random(1);
  actors::table_census census;
  std::vector<std::uint64_t> model;
  for (int step = 0; step < 300; ++step) {
    const auto [first, count, added] = splice_model(model, random, random.one_in(8) ? 300 : 3);
    std::vector<actors::table_facts> tables;
    for (const std::uint64_t bytes : added)
      tables.emplace_back().counted_bytes = bytes;
    census.splice(first, count, tables);
    if (model.empty()) continue;
    const std::size_t i = random.below(model.size());
    census.edit(i).counted_bytes = ++model[i];
    census.edit(i).stale = true;
    CHECK(census.next(random.below(i + 1), &actors::table_sums::stale) == i);
    CHECK(census.next(i + 1, &actors::table_sums::stale) == model.size());
    census.edit(i).stale = false;
    const auto some = std::span(model).subspan(i, random.below(model.size() - i + 1));
    CHECK(census.sum(i, i + some.size()).counted_bytes == std::reduce(some.begin(), some.end()));
    CHECK(census.total().counted_bytes == std::reduce(model.begin(), model.end()));
  }
}

/// Each table has one record of "kept".
struct old_log : stored_streams {
  static constexpr std::uint64_t k_tables = 100;

  old_log() : stored_streams(actors::history_config{.listed_tables_max = 8}) { grow(k_tables); }

  void grow(std::uint64_t tables) {
    while (tables-- > 0) {
      fill(1, 1);
      REQUIRE(store->save().ok());
    }
    work(3);
  }
  /// Does the upkeep after `change`, which must open few tables and overlook none.
  void check_cheap(const std::function<void()>& change) {
    work(3);
    env.fail(sim_op::open, k_tables / 2, errc::io_error, ".runs");
    change();
    work(3);
    CHECK(env.faults_left() == 1);
    env.clear_faults();
    CHECK(store->is_idle());
    CHECK(store->audit() == "");
  }
  void limit(std::uint64_t stream_settings::*which, std::uint64_t value) {
    settings_change change;
    for (std::size_t i = 0; i < k_stream_settings.size(); ++i) {
      if (k_stream_settings.at(i).value == which) change.at(i) = value;
    }
    write({.stream = "kept", .what = proto::op::configure{change}});
  }
  [[nodiscard]] std::string base() const { return first_file(".tables"); }
};

TEST_CASE_FIXTURE(old_log, "meter: a deletion costs only the tables of its stream") {
  check_cheap([&] {
    write(append_of("x", "junk"));
    grow(1);
    delete_junk();
  });
  CHECK(store->counts().dead_bytes > 0);
}

TEST_CASE_FIXTURE(old_log,
                  "meter: a trim of a long stream costs only the tables that lose records") {
  write({.stream = "kept", .what = proto::op::trim{1}});  // its usage needs one scan
  for (const std::uint64_t offset : {2U, 3U})
    check_cheap([&] { write({.stream = "kept", .what = proto::op::trim{offset}}); });
  check_cheap([&] { write_control(record_offset(5)); });
}

TEST_CASE_FIXTURE(old_log, "meter: a stream's retention costs only the tables that lose records") {
  SUBCASE("by records") {
    limit(&stream_settings::retention_records, k_tables + 1);
  }
  SUBCASE("by bytes") {
    limit(&stream_settings::retention_bytes, 500 * (k_tables + 1));
  }
  SUBCASE("by age") {
    limit(&stream_settings::retention_ms, 3'600'000);
  }
  for (int i = 0; i < 3; ++i)
    check_cheap([&] { fill(1, 1); });
  env.advance_ms(3'600'001);
  write_control();
  CHECK(store->audit() == "");
}

TEST_CASE_FIXTURE(old_log, "meter: a table heals when retention takes its damaged record") {
  limit(&stream_settings::retention_records, k_tables);
  const std::string_view first = "                    0";
  env.flip_bit(k_first_store, as_text(env.bytes(k_first_store)).find(first), 1);
  REQUIRE(!store->repair({}).ok());
  work(3);
  REQUIRE(store->counts().damaged_files == 1);
  fill(1, 1);
  work(3);
  CHECK(store->counts().damaged_files == 0);
}

TEST_CASE_FIXTURE(old_log, "manifest: it stays small, and one good copy of its base is enough") {
  CHECK(env.bytes("/log/streams/manifest").size() < 8 * k_tables);
  const std::string path = base();
  const auto bytes = env.bytes(path);
  for (const std::string& file : {path, path + ".copy"}) {
    env.flip_bit(file, bytes.size() - 1, 1);
    REQUIRE(open().ok());
    CHECK(env.bytes(file) == bytes);
    env.erase_file(file);
    REQUIRE(open().ok());
    CHECK(env.bytes(file) == bytes);
  }
  CHECK(has(kept));
}

TEST_CASE_FIXTURE(old_log, "manifest: a running node replaces a base that is lost with its copy") {
  const std::string path = base();
  env.erase_file(path);
  env.erase_file(path + ".copy");
  const actors::stream_files files(env, "/log");
  CHECK(files.read_manifest().code() == errc::corruption);
  for (std::uint64_t i = 0; i < k_tables + 3; ++i) {
    env.advance_ms(60'000);
    work(1);
  }
  CHECK(files.verify().empty());
}

TEST_CASE_FIXTURE(old_log, "manifest: checkpoints go on without room for a new base") {
  const std::string before = base();
  for (int i = 0; i < 12; ++i) {
    env.fail(sim_op::create, 1, errc::disk_full, ".tables");
    fill(1, 1);
    REQUIRE(store->save().ok());
    env.clear_faults();
  }
  env.crash(crash_keep::none);
  REQUIRE(open().ok());
  CHECK(base() == before);
  CHECK(log->streams()->tables()->files.size() == k_tables + 12);
  CHECK(has(kept));
}

TEST_CASE("manifest: an older cluster version gets no base") {
  stored_streams s;
  s.history.listed_tables_max = 2;
  REQUIRE(s.open().ok());
  s.fill(200, 1);
  CHECK(s.first_file(".tables").empty());
  s.write_control();
  REQUIRE(s.store->save().ok());
  CHECK(!s.first_file(".tables").empty());
}

}  // namespace cairn::testing::age_test
