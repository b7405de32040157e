// A bucket that loses its last writes in a power cut.
#include "actors/history/catalog.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::bucket_test::settle_test {

constexpr int k_settle_s = 40;

enum class fate : std::uint8_t { missing, cut_short, wrong_bytes };
constexpr std::array k_fates{fate::missing, fate::cut_short, fate::wrong_bytes};

struct unsynced : tiered {
  explicit unsynced(std::uint64_t erase_ms = 0)
      : tiered(std::make_shared<test_target>(), erase_ms) {
    history.settle_ms = std::uint64_t{k_settle_s} * 1000;
    restart();
    run(10);
    sync();
  }

  void sync() { synced = target->bucket.names(); }
  /// Hits all packs and catalogs since sync(). Returns the number of packs.
  int cut_power(fate what) {
    int packs = 0;
    for (const std::string& name : target->bucket.names()) {
      if (std::ranges::binary_search(synced, name)) continue;
      packs += actors::is_catalog(name) ? 0 : 1;
      std::string bytes = *target->bucket.find(name);
      bytes[bytes.size() / 4] ^= 1;  // in the records, where a read of the table does not look
      if (what == fate::cut_short) bytes.resize(bytes.size() / 2);
      REQUIRE(target->bucket.open()->put(name, bytes).ok());
      if (what == fate::missing) target->bucket.lose(name);
    }
    return packs;
  }
  void run_until(const std::function<bool()>& is_done) {
    for (int seconds = 0; !is_done(); ++seconds) {
      REQUIRE_MESSAGE(seconds < 10 * k_settle_s, status.trouble);
      run(1);
    }
  }
  void wait_moved() {
    run_until([this] { return counts().local_from == counts().next_position; });
  }
  /// Without the cache.
  void check_whole() {
    wait_moved();
    run(2 * k_settle_s);
    CHECK(status.trouble == "");
    CHECK(actors::read_catalog(*target->bucket.open(), actors::name_of(head().streams_catalog()))
              .ok());
    restart();
    run(1);  // readers still see the packs of the checkpoint
    log->streams()->tables()->history->reader->objects()->cache().keep_only({});
    CHECK(text() == kept);
  }

  std::vector<std::string> synced;
};

TEST_CASE("settling: a pack that a power cut has hit is uploaded again") {
  for (const fate what : k_fates) {
    for (const bool restarts : {false, true}) {
      CAPTURE(what);
      CAPTURE(restarts);
      unsynced s;
      s.fill(70, 1);
      s.run(k_settle_s / 2);
      CHECK(s.idle_at != log_index{});
      CHECK(s.cut_power(what) > 1);
      if (restarts) s.restart();
      s.check_whole();
    }
  }
}

TEST_CASE("settling: a jump of the clock does not end the wait, but a short disk does") {
  unsynced s;
  s.fill(70, 1);
  s.run(10);
  s.env.set_now_ms(s.env.now_ms() + 86'400'000);
  s.run(5);
  REQUIRE(s.counts().next_position.value() >= 70);
  CHECK(s.counts().local_from == record_offset{});
  SUBCASE("little is free") {
    s.env.set_capacity_bytes(s.env.used_bytes() + 7 * k_segment);
  }
  SUBCASE("appends are refused") {
    s.keeper->set_disk_full(true);
  }
  s.run(5);
  CHECK(s.counts().local_from > record_offset{});
}

TEST_CASE("settling: a merged pack that a power cut has hit is made again from the old ones") {
  for (const fate what : k_fates) {
    CAPTURE(what);
    unsynced s;
    for (const std::uint64_t packs : {1U, 2U}) {
      s.fill(4, 1);
      s.run_until([&] { return s.counts().packs == packs; });
      s.run(5);
    }
    s.sync();
    s.run_until([&] { return s.counts().packs == 1; });
    s.run(k_settle_s / 2);  // longer than the grace of the trash
    REQUIRE(s.counts().local_from == s.counts().next_position);
    CHECK(s.cut_power(what) == 1);
    s.check_whole();
    CHECK(s.target->packs().size() == 1);
  }
}

TEST_CASE("settling: it is made again although the cut has also hit the catalogs before it") {
  unsynced s;
  std::vector<std::vector<std::string>> names_by_second;
  const auto step = [&] {
    s.fill(1, 1);
    s.run(1);
    names_by_second.push_back(s.target->bucket.names());
  };
  for (std::uint64_t packs = 0; s.counts().packs >= packs; step()) {  // until the first merge
    REQUIRE(names_by_second.size() < 10 * k_settle_s);
    packs = s.counts().packs;
  }
  for (int i = 0; i < k_settle_s / 4; ++i)
    step();
  s.synced = names_by_second.end()[-k_settle_s * 3 / 4];
  const int packs = s.cut_power(fate::wrong_bytes);
  CHECK(packs > 1);
  s.run(packs * k_settle_s);  // each repair begins the wait anew
  s.check_whole();
}

TEST_CASE("settling: an owner that a power cut has filled with zeros is written again") {
  unsynced s;
  s.fill(70, 1);
  s.run(5);
  const std::string zeros(s.target->bucket.find("owner")->size(), '\0');
  REQUIRE(s.target->bucket.open()->put("owner", zeros).ok());
  s.fill(70, 1);
  s.check_whole();
  CHECK(*s.target->bucket.find("owner") != zeros);
}

TEST_CASE("settling: erasure keeps a deadline that is shorter than the wait") {
  constexpr int k_erase_s = 18;
  unsynced s(std::uint64_t{k_erase_s} * 1000);
  s.fill(20, 2);
  s.run(8);
  const std::vector<std::string> before = s.target->packs();
  REQUIRE(!before.empty());
  s.delete_junk();
  s.run(k_erase_s);
  CHECK(s.target->bucket.find(before.front()) == nullptr);
  CHECK(s.counts().local_from == record_offset{});
  s.check_whole();
}

}  // namespace cairn::testing::bucket_test::settle_test
