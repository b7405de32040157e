// Indexes of sealed segments: a cache that is read, never mapped, and built again when it is wrong.
#include "storage/segment/index_search.hpp"
#include "tests/unit/storage/log_harness.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <functional>

using namespace cairn;
using namespace cairn::testing;
using storage::index_entry;
using storage::index_search;
using storage::sealed_index;

namespace {

std::vector<index_entry> some_entries(std::size_t count, sim_random& random) {
  std::vector<index_entry> entries;
  index_entry next{.position = storage::k_store_header_bytes};
  for (std::size_t i = 0; i < count; ++i) {
    entries.push_back(next);
    ++next.relative_index;
    next.relative_offset += static_cast<std::uint32_t>(random.below(3));
    next.position += static_cast<std::uint32_t>(64 + random.below(100));
    next.relative_time_ms += static_cast<std::uint32_t>(random.below(3));
  }
  return entries;
}

byte_span index_bytes_of(const std::vector<index_entry>& entries) {
  return std::as_bytes(std::span(entries));
}

/// Three sealed segments and an active one, everything published and read once.
struct indexed_log {
  indexed_log() : h(env, small_config(), 3) {
    REQUIRE(h.open());
    for (int i = 0; i < 3; ++i) {
      REQUIRE(h.append(6, 300));
      REQUIRE(h.acknowledge());
      REQUIRE(h.roll());
    }
    REQUIRE(h.append(2, 100));
    REQUIRE(h.acknowledge());
    h.work();
    h.check_everything();
    for (const auto& part : h.log().segments())
      if (part.sealed) indexes.push_back(index_path(part.base_index.value()));
  }
  sim_env env{3};
  log_harness h;
  std::vector<std::string> indexes;
};

}  // namespace

TEST_CASE("index: a search in a file answers as one in memory does") {
  sim_random random(1);
  for (const std::size_t count : {1U, 2U, 63U, 64U, 65U, 128U, 1000U}) {
    CAPTURE(count);
    sim_env env(1);
    const auto entries = some_entries(count, random);
    env.put_file("/index", index_bytes_of(entries));
    const auto file = sealed_index::open(env, "/index", count);
    REQUIRE(file.ok());
    for (const std::uint64_t shown : {count, count / 2, std::size_t{0}}) {
      for (std::uint64_t i = 0; i < 300; ++i) {
        // Each search on its own, and a second one with what the first has read.
        index_search memory(storage::index_span(entries).first(shown));
        index_search disk(**file, shown, i % 2 == 0);
        for (int again = 0; again < 2; ++again) {
          const std::uint64_t position = random.below(entries.back().position + 100ULL);
          const std::uint64_t begun = memory.count_to_position(position, 0, shown);
          REQUIRE(disk.count_to_position(position, 0, shown) == begun);
          const std::uint64_t high = random.below(shown + 1);
          const std::uint64_t low = random.below(high + 1);
          REQUIRE(disk.count_to_position(position, low, high) == std::clamp(begun, low, high));
          if (shown == 0) continue;
          const auto number = random.below(shown);
          REQUIRE(disk.at(number) == entries[number]);
        }
        REQUIRE(disk.outcome().ok());
      }
    }
    CHECK(*(*file)->read_all() == entries);
    CHECK(sealed_index::open(env, "/index", count + 1).code() == errc::not_found);
  }
}

TEST_CASE("index: a search that cannot read its file says so, and waits for no disk if told") {
  sim_random random(1);
  sim_env env(1);
  const auto entries = some_entries(1000, random);
  env.put_file("/index", index_bytes_of(entries));
  const auto file = sealed_index::open(env, "/index", entries.size());
  REQUIRE(file.ok());
  env.set_reads_cached(false);
  index_search hasty(**file, entries.size(), true);
  CHECK(hasty.at(700) == index_entry{});
  CHECK(hasty.outcome().code() == errc::would_block);
  index_search patient(**file, entries.size(), false);
  CHECK(patient.at(700) == entries[700]);
  env.set_bad_range("/index", 700 * sizeof(index_entry), 1);
  CHECK(patient.at(701) == entries[701]);  // has read it already
  index_search late(**file, entries.size(), false);
  CHECK(late.count_to_position(entries[700].position, 0, entries.size()) == 0);
  CHECK(late.outcome().code() == errc::corruption);
}

TEST_CASE("index: whatever happens to it under an open log, reads continue and it is built again") {
  const std::vector<std::function<void(sim_env&, const std::string&)>> damages{
      [](sim_env& env, const std::string& path) { env.resize_file(path, 0); },
      [](sim_env& env, const std::string& path) { env.resize_file(path, 17); },
      [](sim_env& env, const std::string& path) { env.flip_bit(path, 8 + 3, 7); },
      [](sim_env& env, const std::string& path) { env.flip_bit(path, 16 + 8 + 3, 7); },
      [](sim_env& env, const std::string& path) {
        env.overwrite(path, 0, std::vector<std::byte>(48, std::byte{0xff}));
      },
      [](sim_env& env, const std::string& path) { env.set_bad_range(path, 0, 1); },
  };
  for (std::size_t i = 0; i < damages.size(); ++i) {
    CAPTURE(i);
    indexed_log log;
    std::vector<std::vector<std::byte>> before;
    for (const auto& path : log.indexes) {
      before.push_back(log.env.bytes(path));
      damages[i](log.env, path);
    }
    log.h.check_everything();
    for (int k = 0; k < 50; ++k)
      log.h.check_random_read();
    for (std::size_t k = 0; k < before.size(); ++k)
      CHECK(log.env.bytes(log.indexes[k]) == before[k]);
    REQUIRE(log.h.append(5, 900));
    REQUIRE(log.h.acknowledge());
    log.h.check_everything();
  }
}

TEST_CASE("index: a short read of entries looks only at its own part of a large index") {
  constexpr std::size_t k_entries = 1000;
  sim_env env(1);
  auto config = small_config();
  config.segment_bytes = k_mib_bytes;
  config.index_bytes = 2 * k_entries * sizeof(index_entry);
  log_harness h(env, config, 1);
  REQUIRE(h.open());
  for (std::size_t i = 0; i < k_entries; ++i)
    REQUIRE(h.append_one("x"));
  REQUIRE(h.roll());
  REQUIRE(h.append_one("seals the first segment"));
  REQUIRE(h.acknowledge());
  h.work();
  h.check_everything();

  // A read that met this damage would rebuild the file.
  for (const std::size_t far : {250U, 500U})
    env.flip_bit(index_path(1), far * sizeof(index_entry) + 8 + 3, 7);
  const auto damaged = env.bytes(index_path(1));
  const std::uint64_t stride = storage::frame_stride_bytes(1);
  for (const std::uint64_t from : {1U, 380U, 900U}) {
    for (std::uint64_t bytes = 0; bytes <= 10 * stride; ++bytes) {
      const auto frames = h.log().reader()->read_entries(log_index(from), {.bytes_max = bytes});
      REQUIRE(frames.ok());
      REQUIRE(frames->size() == std::max<std::uint64_t>(bytes / stride, 1));
    }
  }
  CHECK(env.bytes(index_path(1)) == damaged);
}

TEST_CASE("index: a read of entries that fills its limit does not open the next segment") {
  indexed_log log;
  REQUIRE(log.h.close());
  REQUIRE(log.h.open());
  const auto reader = log.h.log().reader();
  const auto first = reader->read_entries(log_index(1), {.bytes_max = 1});
  REQUIRE(first.ok());
  log.env.erase_file(store_path(log.h.log().segments()[1].base_index.value()));
  const auto frames =
      reader->read_entries(log_index(1), {.bytes_max = first->front().header.stride_bytes() + 1});
  REQUIRE(frames.ok());
  CHECK(frames->size() == 1);
}

TEST_CASE("index: a read of entries with the largest limit returns all") {
  indexed_log log;
  const auto frames = log.h.log().reader()->read_entries(log_index(1), {.bytes_max = UINT64_MAX});
  REQUIRE(frames.ok());
  CHECK(frames->size() == log.h.entries().size());
}
