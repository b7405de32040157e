// Reads objects through the cache, with real threads and files.
#include "storage/objects/object_reader.hpp"

#include "storage/files/posix_env.hpp"
#include "storage/objects/directory_store.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/support/temporary_directory.hpp"

#include <doctest/doctest.h>

namespace cairn::storage {
namespace {

constexpr std::uint64_t k_chunk = object_reader::k_chunk_bytes;

struct folder_with_bad_objects final : directory_store {
  using directory_store::directory_store;
  result<shared_bytes> get_range(const std::string& name, std::uint64_t first,
                                 std::uint64_t size_bytes) override {
    if (name == "bad") return error{errc::unavailable, "500"};
    return directory_store::get_range(name, first, size_bytes);
  }
};

struct folder_target final : object_target {
  explicit folder_target(std::string folder) : path(std::move(folder)) {}
  result<std::unique_ptr<object_store>> open(patience /*how*/) override {
    return {std::make_unique<folder_with_bad_objects>(files, path)};
  }
  [[nodiscard]] std::size_t threads_max() const override { return 8; }
  [[nodiscard]] std::string name() const override { return path; }

  const std::shared_ptr<env> files = make_posix_env();
  const std::string path;
};

struct one_object {
  one_object(std::uint64_t size_bytes, std::uint64_t cache_bytes)
      : object{1, "o", size_bytes, size_bytes},
        reader(*target->files, target, dir.path(), cache_bytes) {
    testing::sim_random random(size_bytes);
    while (bytes.size() < size_bytes)
      bytes += static_cast<char>(random.next());
    REQUIRE(directory_store(target->files, dir.path()).put("o", bytes).ok());
    reader.cache().keep_only({1});
  }
  [[nodiscard]] bool reads(std::uint64_t at, std::uint64_t size) {
    const auto got = reader.read(object, at, size);
    return got && got->text() == std::string_view(bytes).substr(at, size);
  }

  testing::temporary_directory dir;
  std::shared_ptr<folder_target> target = std::make_shared<folder_target>(dir.path());
  stored_object object;
  std::string bytes;
  object_reader reader;
};

TEST_CASE("object reader: many readers of one chunk share a request") {
  one_object o(3 * k_chunk, 10 * k_chunk);
  std::atomic<int> good = 0;
  o.reader.in_parallel(50, [&](std::size_t i) { good += o.reads(k_chunk + i, 100) ? 1 : 0; });
  CHECK(good == 50);
  CHECK(o.reader.counts().requests == 1);
}

TEST_CASE("object reader: reading in order takes few requests, and fetches each byte once") {
  one_object o(100 * k_chunk + 17, 0);
  for (std::uint64_t at = 0; at + 10'000 <= o.bytes.size(); at += 10'000)
    REQUIRE(o.reads(at, 10'000));
  CHECK(o.reader.counts().requests <= 6);
  CHECK(o.reader.counts().bytes == o.bytes.size());
}

TEST_CASE("object reader: any range is right while the cache is changed and prefetched") {
  one_object o(40 * k_chunk + 5, 5 * k_chunk);
  std::atomic<int> good = 0;
  o.reader.in_parallel(400, [&](std::size_t i) {
    testing::sim_random random(i);
    const std::uint64_t at = random.below(o.bytes.size());
    if (i % 10 == 0) o.reader.cache().forget(1);
    if (i % 25 == 0) o.reader.prefetch(o.object);
    if (i % 40 == 0) o.reader.cache().keep_only({i % 80 == 0 ? 2U : 1U});
    const bool right = o.reads(at, random.below(std::min(3 * k_chunk, o.bytes.size() - at) + 1));
    good += right && o.reader.cache().disk_bytes() <= 5 * k_chunk ? 1 : 0;
  });
  CHECK(good == 400);
}

TEST_CASE("object reader: one object that is unavailable does not fail the reads of others") {
  one_object o(3 * k_chunk, 0);
  for (int i = 0; i < 3; ++i)
    CHECK(o.reader.read({2, "bad", 1, 1}, 0, 1).code() == errc::unavailable);
  CHECK(o.reads(0, 100));
}

}  // namespace
}  // namespace cairn::storage
