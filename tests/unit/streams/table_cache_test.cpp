// What a search in the run tables costs, and what its caches must not hide.
#include "tests/support/table_bytes.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::table_cache_test {

/// True if `work` opens or reads run tables at most that often. Otherwise it gets an error.
bool needs_at_most(sim_env& env, sim_op kind, std::uint64_t count, const auto& work) {
  env.fail(kind, count + 1, errc::io_error, ".runs");
  work();
  const bool kept_to_it = env.faults_left() == 1;
  env.clear_faults();
  return kept_to_it;
}

/// Four files that share a small cache. Each has one run of the streams 1 to 640.
struct cached_files {
  static constexpr std::uint64_t k_bytes_max = 64 * k_kib_bytes;

  cached_files() {
    std::vector<storage::run> runs(640);
    for (std::uint64_t i = 0; i < runs.size(); ++i)
      runs[i] = {.stream = i + 1, .count = 1, .position = i, .size = 1};
    for (std::uint64_t number = 1; number <= 4; ++number) {
      storage::run_file_info info{.number = number, .end = runs.size()};
      const std::string bytes = table_bytes(runs, info);
      files.push_back(std::make_shared<storage::run_file>(env, "/t", info, cache));
      env.put_file(files.back()->path, as_byte_span(bytes));
    }
  }

  [[nodiscard]] errc find(std::size_t file, std::uint64_t stream) const {
    std::vector<storage::run> runs;
    const status found = files[file]->find(stream, {}, 10, false, runs);
    if (found) CHECK((runs.size() == 1 && runs[0].position == stream - 1));
    return found.code();
  }

  sim_env env;
  std::shared_ptr<storage::table_cache> cache =
      std::make_shared<storage::table_cache>(2, k_bytes_max);
  actors::run_files files;
};

TEST_CASE("lru cache: the least recently used entries make room") {
  lru_cache<int, int> cache(4);
  cache.put(1, 10, 2);
  cache.put(2, 20, 2);
  CHECK(cache.find(1) == 10);
  cache.put(3, 30);
  CHECK(cache.find(2) == 0);
  cache.put(3, 31);
  cache.put(4, 40, 5);
  CHECK(cache.find(3) == 31);
  CHECK(cache.weight() == 3);
  cache.erase(2, 3);
  CHECK(cache.find(1) == 10);
  CHECK(cache.weight() == 2);
}

TEST_CASE_FIXTURE(cached_files, "table cache: it saves work, is bounded, and ends with its files") {
  REQUIRE(find(0, 10) == errc::none);
  CHECK(needs_at_most(env, sim_op::read, 0, [&] { static_cast<void>(find(0, 11)); }));
  CHECK(needs_at_most(env, sim_op::open, 0, [&] { static_cast<void>(find(0, 600)); }));
  for (std::uint64_t stream = 1; stream <= 640; stream += 7)
    REQUIRE(find(stream % 4, stream) == errc::none);
  CHECK(cache->files.weight() == 2);
  CHECK(cache->blocks.weight() <= k_bytes_max);
  files.clear();
  CHECK(cache->files.weight() == 0);
  CHECK(cache->blocks.weight() == 0);
}

TEST_CASE_FIXTURE(cached_files, "table cache: blocks that are wanted once displace no others") {
  const auto sweep = [&] {
    for (std::uint64_t i = 10; i < 40; ++i)
      REQUIRE(find(i / 10, i % 10 * 64 + 10) == errc::none);
  };
  sweep();
  REQUIRE(find(0, 10) == errc::none);
  REQUIRE(find(0, 10) == errc::none);
  sweep();
  CHECK(needs_at_most(env, sim_op::read, 0, [&] { CHECK(find(0, 60) == errc::none); }));
}

TEST_CASE_FIXTURE(cached_files, "table cache: it hides no damage, and no repair") {
  const storage::run_file& file = *files[0];
  const auto good = env.bytes(file.path);
  REQUIRE(find(0, 640) == errc::none);
  SUBCASE("a flipped bit") {
    env.flip_bit(file.path, file.info.directory_at - 1);
  }
  SUBCASE("a removed file") {
    env.erase_file(file.path);
  }
  CHECK(file.verify().code() == errc::corruption);
  CHECK(find(0, 640) == errc::corruption);
  env.put_file("/t/good", good);
  REQUIRE(env.rename("/t/good", file.path).ok());
  CHECK(find(0, 640) == errc::none);
}

/// Caches no blocks, so that each visit of a table is a read.
struct many_tables : stored_streams {
  static constexpr std::uint64_t k_tables = 64;

  many_tables() : stored_streams(actors::history_config{.table_block_bytes = 0}) {}

  /// Adds tables, one a second, that each have two records of "kept".
  void grow(std::uint64_t tables = k_tables) {
    for (; tables > 0; --tables) {
      env.advance_ms(1000);
      write(append_of("other"));
      fill(2, 1);
      REQUIRE(store->save().ok());
    }
    std::vector<storage::run> runs;
    const auto all = log->streams()->tables();
    for (const auto& file : all->files)
      REQUIRE(file->scan_rows(0, 1, runs).ok());  // loads its first rows
  }

  records_reply page(const read_page& wanted, std::uint64_t reads_max) {
    actors::read_outcome got;
    const auto ask = [&] {
      got = actors::stream_reader(log->streams(), log->reader())
                .read({records_query{.stream = "kept", .page = wanted}}, false);
    };
    REQUIRE(needs_at_most(env, sim_op::read, reads_max, ask));
    REQUIRE(got.code == errc::none);
    return got.as<records_reply>();
  }
  std::uint64_t lowest(std::uint64_t reads_max) {
    return page({start_before_end{0}}, reads_max).bounds.lowest.value();
  }
  void keep_ms(std::uint64_t age_ms) {
    write({.stream = "kept", .what = proto::op::configure{{age_ms}}});
    write_control();
  }
};

TEST_CASE_FIXTURE(many_tables, "run search: an old offset or time costs few visits of tables") {
  const unix_ms begin_ms = env.now_ms();
  grow();
  for (std::uint64_t offset = 0; offset < 2 * k_tables - 20; offset += 3) {
    CAPTURE(offset);
    CHECK(page({record_offset(offset), 1}, 5).frames.size() == 1);
    CHECK(page({record_offset(offset), 20}, 26).frames.size() == 20);
    const unix_ms time_ms = begin_ms + static_cast<unix_ms>(1000 * (offset / 2 + 1));
    CHECK(page({start_at_time{time_ms}, 1}, 10).start.value() == offset / 2 * 2);
  }
}

TEST_CASE_FIXTURE(many_tables, "run search: a scattered stream costs one read of each table") {
  grow();
  CHECK(page({record_offset(0), 1000}, k_tables).frames.size() == 2 * k_tables);
}

TEST_CASE_FIXTURE(many_tables, "run search: after a wrong guess it bisects, and fills the page") {
  grow(k_tables / 2);
  write(append_of(std::string(5000, 'x'), k_default_stream, 5000));
  grow(k_tables / 2);
  for (std::uint64_t offset = 0; offset < 2 * k_tables - 6; offset += 5) {
    CAPTURE(offset);
    const records_reply got = page({record_offset(offset), 6}, 28);
    REQUIRE(got.frames.size() == 6);
    CHECK(got.frames[0].base_offset.value() == offset);
  }
}

TEST_CASE_FIXTURE(many_tables, "run search: the lowest run is remembered until it expires") {
  grow(20);
  keep_ms(60'000);
  CHECK(lowest(0) == 0);
  keep_ms(10'500);
  CHECK(lowest(5) == 18);
  env.advance_ms(100);
  write_control();
  CHECK(lowest(0) == 18);
  // A search by time must not displace it.
  CHECK(page({start_at_time{env.now_ms() - 1500}, 1}, 10).start.value() == 36);
  CHECK(lowest(0) == 18);
  env.advance_ms(1000);
  write_control();
  CHECK(lowest(5) == 20);
  write({.stream = "kept", .what = proto::op::trim{31}});
  CHECK(lowest(6) == 31);
}

TEST_CASE_FIXTURE(many_tables, "run search: an old table stays in memory while it is in use") {
  history.table_memory_bytes = 7 * sizeof(storage::run);  // three tables
  REQUIRE(open().ok());
  grow(10);
  REQUIRE(read(0, 1).code == errc::none);
  work(1);
  const auto all = log->streams()->tables();
  CHECK(all->files.front()->memory_bytes() > 0);
  CHECK(all->files[5]->memory_bytes() == 0);
}

}  // namespace cairn::testing::table_cache_test
