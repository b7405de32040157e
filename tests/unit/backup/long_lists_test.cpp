// Backups and catalogs of more streams than their node has spare memory for.
#include "actors/history/catalog.hpp"
#include "apps/backup/take/gap_book.hpp"
#include "apps/backup/take/stream_book.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/running_checksum.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/support/temporary_directory.hpp"

#include <doctest/doctest.h>
#include <malloc.h>

namespace cairn::backup::long_lists_test {

constexpr std::size_t k_mib = std::size_t{1} << 20U;

/// Always 0 under a sanitizer.
std::size_t heap_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
}

std::string noise(std::size_t size) {
  testing::sim_env world;
  std::string bytes;
  while (bytes.size() < size)
    put_fixed(bytes, world.random_u64());
  bytes.resize(size);
  return bytes;
}

proto::backup_page page_of(std::uint64_t first_id, std::uint64_t count, std::uint64_t step = 1) {
  proto::backup_page page;
  for (std::uint64_t i = 0; i < count; ++i) {
    proto::saved_stream& s = page.streams.emplace_back();
    s.id = first_id + i * step;
    s.name = fmt::format("{:0100}", s.id);
    s.bounds = {record_offset(0), record_offset(1)};
  }
  return page;
}

TEST_CASE("packed map: it agrees with a standard map") {
  testing::sim_env world;
  packed_map packed;
  std::map<std::uint64_t, std::string> model;
  for (int i = 0; i < 20'000; ++i) {
    const std::uint64_t near = world.random_u64() % 1000;
    const std::uint64_t id = i % 3 == 0 ? UINT64_MAX - near : near;
    const std::size_t size = world.random_u64() % (i % 50 == 0 ? 2000 : 20);
    const bool erases = i / 5000 == 2;
    const std::string text(erases ? 0 : size, static_cast<char>(i));
    REQUIRE(packed.find(id) == model[id]);
    packed.set(id, text);
    model[id] = text;
  }
  std::erase_if(model, [](const auto& row) { return row.second.empty(); });
  std::map<std::uint64_t, std::string> rows;
  for (auto row = packed.first(); row; row = packed.after(row->id))
    REQUIRE(rows.emplace(row->id, row->text).second);
  CHECK(rows == model);

  for (const packed_numbers& numbers : {packed_numbers{}, {0, 300, 0, 0, 0, 0, 0, UINT64_MAX}}) {
    CHECK_FALSE(pack_numbers(numbers).empty());
    CHECK(unpack_numbers(pack_numbers(numbers)) == numbers);
  }
}

TEST_CASE("spool: it gives back its bytes from memory and from a file, and leaves no name") {
  const testing::temporary_directory folder;
  for (const std::size_t size : {k_mib, 5 * k_mib}) {
    std::string bytes = noise(size);
    std::optional<storage::spool> spool(folder.path());
    running_checksum checksum;
    for (std::size_t at = 0; at < size; at += 300'001) {
      REQUIRE(spool->add(bytes.substr(at, 300'001)).ok());
      checksum.add(bytes.substr(at, 300'001));
    }
    CHECK(checksum.value() == checksum64(as_byte_span(bytes)));
    REQUIRE(spool->write(size - 2, "abc").ok());
    bytes.replace(size - 2, 2, "abc");
    CHECK(std::filesystem::is_empty(folder.path()));
    const shared_bytes rest = *spool->read(5000, size - 4999);
    spool.reset();
    CHECK((rest.text() == bytes.substr(5000)));
  }
}

TEST_CASE("stream book: a stream with a record takes under 30 bytes, also if ids are sparse") {
  constexpr std::uint64_t k_streams = 100'000;
  constexpr std::uint64_t k_step = 50;
  const testing::temporary_directory folder;
  const std::size_t before = heap_bytes();
  stream_book book(folder.path());
  book.begin_list();
  for (std::uint64_t i = 0; i < k_streams; i += 500)
    REQUIRE(book.add_page(page_of(i * k_step, 500, k_step)).ok());
  for (std::uint64_t id = 0; id < k_streams * k_step; id += k_step) {
    stream_facts facts = book.of(id);
    facts.trail.follow({id, 0, 1, id, 1'800'000'000'000, {}});
    book.set(id, facts);
  }
  CHECK(heap_bytes() < before + 30 * k_streams);
  CHECK(*book.topics_where([](std::uint64_t id) { return id > 0; }, 1) ==
        name_set{fmt::format("{:0100}", k_step)});
}

TEST_CASE("stream book: a new list replaces the bounds and pages, but not the trails") {
  stream_book book("");
  book.inherit(page_of(1, 2), true);
  book.begin_list();
  REQUIRE(book.add_page(page_of(1, 2)).ok());
  book.begin_list();
  for (const std::uint64_t count : {0U, 2U, 0U, 0U})
    REQUIRE(book.add_page(page_of(2, count)).ok());
  CHECK((book.knows(1) && !book.of(1).listed && book.of(1).trail.to == 1 && !book.knows(4)));
  std::vector<std::pair<std::size_t, bool>> pages;
  const auto take = [&pages](const proto::backup_page& page, bool is_last) {
    pages.emplace_back(page.streams.size(), is_last);
    return status();
  };
  REQUIRE(book.read_pages(take).ok());
  CHECK(pages == decltype(pages){{2, false}, {0, true}});
  book.start_over();
  CHECK((book.of(2).listed && book.of(2).trail.to == 0));
}

TEST_CASE("gap book: a compacted stream takes under 50 bytes") {
  constexpr std::uint64_t k_streams = 20'000;
  proto::backup_page page;
  for (std::uint64_t id = 1; id <= k_streams; ++id)
    page.marks.push_back({id, 3, 2, 1});
  const std::size_t before = heap_bytes();
  gap_book book;
  book.begin_list();
  book.listed(page);
  book.end_list({});
  book.copied(page);
  CHECK(std::ranges::none_of(book.listed_marks(),
                             [&book](const auto& mark) { return book.lacks_deletions(mark, 0); }));
  CHECK(heap_bytes() < before + 50 * k_streams);
}

struct long_catalog {
  long_catalog() {
    rest.set_cluster_id("c");
    rest.set_interval_ms(1000);
    rest.set_cut("after the list");
    whole = rest;
    whole.set_streams(noise(9 * k_mib));
  }
  result<v1::Catalog> read(std::string_view bytes) {
    REQUIRE(objects->put("catalog", bytes).ok());
    return actors::read_catalog_without_streams(*objects, "catalog");
  }
  result<shared_bytes> spool_in(const std::string& directory) const {
    actors::spooled_catalog made(directory);
    const std::size_t before = heap_bytes();
    for (std::size_t at = 0; at < whole.streams().size(); at += k_mib)
      made.add_streams(std::string_view(whole.streams()).substr(at, k_mib));
    auto bytes = made.finish(rest);
    if (bytes) CHECK(heap_bytes() < before + k_mib);
    return bytes;
  }

  testing::sim_env world;
  testing::sim_bucket bucket{world};
  std::unique_ptr<target> objects = bucket.open();
  v1::Catalog rest;
  v1::Catalog whole;
};

TEST_CASE_FIXTURE(long_catalog, "catalog: a spooled one is an ordinary one, off the heap") {
  const testing::temporary_directory folder;
  const shared_bytes bytes = *spool_in(folder.path());
  CHECK((actors::decode_catalog(bytes.text())->SerializeAsString() == whole.SerializeAsString()));
  CHECK(read(bytes.text())->SerializeAsString() == rest.SerializeAsString());
  CHECK(spool_in(folder.file("missing")).code() == errc::io_error);
}

TEST_CASE_FIXTURE(long_catalog, "catalog: reading in parts keeps all fields but the list") {
  // The head of the list lies before, across and after the end of the first part.
  for (const std::size_t size : {std::size_t{1}, 4 * k_mib - 11, 5 * k_mib}) {
    rest.set_cluster_id(std::string(size, 'c'));
    whole.set_cluster_id(rest.cluster_id());
    CHECK((read(actors::encode_catalog(whole))->SerializeAsString() == rest.SerializeAsString()));
  }
  CHECK((read(actors::encode_catalog(rest))->SerializeAsString() == rest.SerializeAsString()));
}

TEST_CASE_FIXTURE(long_catalog, "catalog: reading in parts finds damage, also in the list") {
  const std::string good = actors::encode_catalog(whole);
  for (const std::size_t at : {std::size_t{6}, 5 * k_mib, good.size() - 1}) {
    std::string bytes = good;
    bytes.at(at) ^= 8;
    CHECK(read(bytes).code() == errc::corruption);
  }
  CHECK(read("short").code() == errc::corruption);
  CHECK(actors::read_catalog_without_streams(*objects, "cat").code() == errc::not_found);
  bucket.set_faults({.wrong_bytes_one_in = 1});
  CHECK(read(good).code() == errc::unavailable);
}

}  // namespace cairn::backup::long_lists_test
