// The tables of the state, against the standard library's.
#include "actors/state/rows/hash_index.hpp"
#include "actors/state/rows/id_table.hpp"
#include "actors/state/rows/name_index.hpp"
#include "storage/base/checksum.hpp"
#include "storage/runs/run_table.hpp"

#include <doctest/doctest.h>
#include <numeric>
#include <random>

namespace cairn::testing {
namespace {

/// A table has to hash each entry that it moves.
struct counted_keys {
  static inline std::size_t hashes = 0;
  static inline std::size_t mask = SIZE_MAX;

  static std::uint64_t of(const std::uint64_t& number) { return number; }
  static std::size_t hash(std::uint64_t number) {
    ++hashes;
    return checksum64(std::as_bytes(std::span(&number, 1))) & mask;
  }
};
using number_index = actors::hash_index<std::uint64_t, counted_keys>;

/// Inserts, and then replaces the oldest like a queue. Returns the most hashes of one step.
std::size_t churn_index(std::size_t size, std::size_t mask) {
  counted_keys::mask = mask;
  std::vector<std::uint64_t> numbers(2 * size);
  std::iota(numbers.begin(), numbers.end(), 0);
  number_index index;
  std::size_t most = 0;
  std::size_t wrong = 0;
  for (std::uint64_t& number : numbers) {
    counted_keys::hashes = 0;
    if (number >= size) index.erase(number - size);
    wrong += index.insert(&number) ? 0U : 1U;
    most = std::max(most, counted_keys::hashes);
  }
  for (std::uint64_t& number : numbers) {
    index.prefetch(counted_keys::hash(number));
    wrong += index.find(number) != (number < size ? nullptr : &number) ? 1U : 0U;
  }
  CHECK(wrong == 0);
  std::uint64_t twin = size;
  CHECK_FALSE(index.insert(&twin));
  index.erase(0);
  CHECK(index.find(twin) == &numbers[size]);
  CHECK(index.size() == size);
  return most;
}

TEST_CASE("hash index: no insertion moves more than one shard") {
  CHECK(churn_index(60'000, SIZE_MAX) <= 2 * number_index::k_shard_size + 8);
}

TEST_CASE("hash index: hashes with equal low bits are still found") {
  churn_index(5000, SIZE_MAX << 32U);
}

TEST_CASE("hash index: loading moves nothing, and finds equal keys") {
  counted_keys::mask = SIZE_MAX;
  SUBCASE("with hashes that are mixed") {}
  SUBCASE("with equal low bits") {
    counted_keys::mask <<= 32U;
  }
  constexpr std::size_t k_loaded = 5000;
  std::vector<std::uint64_t> numbers(2 * k_loaded);
  std::iota(numbers.begin(), numbers.end(), 0);
  std::vector<actors::numbered<std::uint64_t>> all;
  for (std::uint64_t& number : std::span(numbers).first(k_loaded))
    all.push_back({counted_keys::hash(number), &number});
  number_index index;
  counted_keys::hashes = 0;
  REQUIRE(index.load(all));
  if (counted_keys::mask == SIZE_MAX) CHECK(counted_keys::hashes == 0);
  for (std::uint64_t& number : std::span(numbers).last(k_loaded))
    index.insert(&number);
  CHECK(index.size() == numbers.size());
  CHECK(std::ranges::all_of(numbers, [&](auto& number) { return index.find(number) == &number; }));
  std::uint64_t duplicate = 7;
  all.push_back({counted_keys::hash(duplicate), &duplicate});
  CHECK_FALSE(number_index().load(all));
}

TEST_CASE("number sort: sorts by the bits of its mask, and keeps every element") {
  std::mt19937_64 random(3);
  for (const std::uint64_t mask : {0ULL, 1ULL, 0x7ffULL, 0x8000'0f0f'0000'0003ULL, ~0ULL}) {
    for (const std::size_t size : {0U, 1U, 25U, 5000U}) {
      std::vector<std::uint64_t> numbers(size);
      std::vector<actors::numbered<std::uint64_t>> all;
      all.reserve(size);
      for (std::uint64_t& number : numbers)
        all.push_back({number = random(), &number});
      actors::sort_by_number(std::span(all), mask);
      CHECK(std::ranges::is_sorted(all, {}, [mask](auto one) { return one.number & mask; }));
      CHECK(std::ranges::all_of(all, [](auto one) { return (*one.object)++ == one.number; }));
    }
  }
}

TEST_CASE("id table: agrees with a map, for dense and for scattered ids") {
  std::mt19937_64 random(1);
  for (const std::uint64_t spacing : {1ULL, 100ULL, 1ULL << 53U}) {
    actors::id_table<std::uint64_t> table;
    std::map<std::uint64_t, std::uint64_t> model;
    for (std::uint64_t step = 0; step < 18'000; ++step) {
      const std::uint64_t id = random() % 1100 * spacing;
      if (step < 9000) {
        table[id] = model[id] = step;
      } else {
        table.erase(id);
        model.erase(id);
      }
      const std::uint64_t asked = random() % 1200 * spacing + random() % 2;
      const auto next = model.lower_bound(asked);
      const auto first = next == model.end() ? std::nullopt : std::optional(next->first);
      if (table.size() != model.size() || table.first_from(asked) != first ||
          table.contains(asked) != (first == asked) || (first && table.at(*first) != next->second))
        FAIL("differs at step ", step, " with spacing ", spacing);
    }
  }
}

TEST_CASE("name index: agrees with a set while it grows and shrinks") {
  struct named {
    std::string name;
  };
  std::mt19937_64 random(2);
  const auto any_name = [&] {
    std::string name = std::array{"", "a/long/shared/prefix/", "a/long/other/"}[random() % 3];
    for (auto left = random() % 12; left > 0; --left)
      name += std::array{'\0', 'a', '\xff'}[random() % 3];
    return name;
  };
  actors::name_index<named, 8> index;  // small pages, so that all levels split
  std::map<std::string, named> model;
  SUBCASE("from nothing") {
    index.load({});
  }
  SUBCASE("after loading") {
    std::vector<actors::numbered<named>> all;
    for (int i = 0; i < 3000; ++i) {
      const std::string name = std::string(i % 50 == 0 ? 300 : 0, 'a') + any_name();
      if (!model.contains(name)) all.push_back({0, &(model[name] = {name})});
    }
    index.load(all);
  }
  for (int step = 0; step < 30'000; ++step) {
    const std::string name = any_name();
    const auto next = model.lower_bound(name);
    const auto found = index.lower_bound(name);
    if (next == model.end() ? found != index.end()
                            : found == index.end() || *found != &next->second)
      FAIL("differs at step ", step);
    if (step / 7500 % 2 == 0) {
      if (!model.contains(name)) index.insert(&(model[name] = {name}));
    } else if (next != model.end()) {
      index.erase(&next->second);
      model.erase(next);
    }
    if (step % 1500 != 0) continue;
    std::vector<const named*> listed;
    for (const named* const one : index)
      listed.push_back(one);
    REQUIRE(index.size() == model.size());
    REQUIRE(std::ranges::equal(listed, model, {}, {}, [](auto& known) { return &known.second; }));
  }
}

TEST_CASE("memory run table: a reader that may not wait leaves a large backlog to another") {
  storage::memory_run_table table(0);
  constexpr std::uint64_t k_runs = storage::memory_run_table::k_quick_runs_max + 1;
  for (std::uint64_t i = 0; i < k_runs; ++i) {
    const storage::run r{
        .stream = i % 1000, .offset = i / 1000, .count = 1, .position = i, .size = 1};
    table.add({&r, 1});
  }
  std::vector<storage::run> found;
  CHECK(table.find(7, {}, 100, true, found).code() == errc::would_block);
  REQUIRE(table.find(7, {.offset = 8}, 100, false, found).ok());
  REQUIRE(table.find(192, {.offset = 8}, 100, true, found).ok());
  REQUIRE(table.scan(255, 0, 2, true, found).ok());
  REQUIRE(table.scan(k_runs, 0, 2, true, found).ok());
  CHECK(
      std::ranges::equal(found, std::array{8007U, 8192U, 255U, 256U}, {}, &storage::run::position));
}

}  // namespace
}  // namespace cairn::testing
