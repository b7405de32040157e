// A bucket that loses objects, or takes no more.
#include "actors/state/stream_state.hpp"
#include "proto/backup_page.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::bucket_test {

TEST_CASE("bucket: lost packs are given up once the streams that it names are trimmed") {
  tiered s;
  s.fill(600, 1);
  s.write(append_of("its newest record is lost", "ended"));
  s.fill(300, 1);
  s.run(120);
  const std::vector<std::string> packs = s.target->packs();
  const auto of_ended = [&] {
    return s.log->streams()->with_state([](const actors::stream_state& state, const auto&) {
      const actors::pack_row pack = state.history().object_after(600);
      return actors::pack_name(pack->job(), pack->token());
    });
  }();
  for (const std::string& name : {packs.at(0), packs.at(1), of_ended})
    s.target->bucket.lose(name);
  s.restart();
  CHECK(s.ask({log_query{}}).code == errc::unavailable);
  s.run(10);
  CHECK(s.counts().packs == packs.size());
  REQUIRE(s.status.trouble.find("'ended' before offset 1, 'kept' before") != std::string::npos);
  const std::uint64_t after = std::stoull(s.status.trouble.substr(s.status.trouble.rfind(' ')));

  s.write({.stream = "ended", .what = proto::op::remove{}});
  s.write({.stream = "kept", .what = proto::op::trim{after - 1}});
  s.run(30);  // two searches of all packs, and the rest before them
  CHECK(s.status.trouble.ends_with(fmt::format("as shown: 'kept' before offset {}", after)));
  CHECK(s.ask(tiered::page(after - 1)).code == errc::unavailable);

  s.write({.stream = "kept", .what = proto::op::trim{after}});
  s.run(120);
  CHECK(s.status.trouble == "");
  CHECK(s.ask({log_query{}}).code == errc::none);
  CHECK(s.text(after) == s.kept.substr(after * 500));

  // A backup must learn that deletions and trims may be missing there.
  const auto saved = s.ask({saved_runs_query{"", 0, 1}});
  REQUIRE(saved.code == errc::none);
  CHECK(proto::decode_page(saved.as<backup_reply>().page)->time_ms ==
        s.log->streams()->summary().applied.timestamp_ms);
}

TEST_CASE("bucket: the search for a lost pack's streams ends although uploads go on") {
  tiered s;
  s.fill(600, 1);
  s.run(30);
  s.target->bucket.lose(s.target->packs().at(0));
  const std::size_t packs = s.target->packs().size();
  s.fill(1200, 1);
  s.work(5);
  s.restart();
  for (int i = 0; i < 60 && s.status.trouble.find("'kept'") == std::string::npos; ++i)
    s.run(1);
  CHECK(s.status.trouble.find("'kept'") != std::string::npos);
  CHECK(s.target->packs().size() > packs);
  CHECK(s.target->packs().size() < 2 * packs);
}

TEST_CASE("bucket: whoever follows the advice waits for one search, not for the rest before it") {
  tiered s;
  s.fill(1800, 1);
  s.run(240);
  s.target->bucket.lose(s.target->packs().at(0));
  s.restart();
  int search_s = 0;
  for (; search_s < 240 && s.status.trouble.find("'kept'") == std::string::npos; ++search_s)
    s.run(1);
  REQUIRE(s.status.trouble.find("'kept' before offset") != std::string::npos);
  REQUIRE(search_s >= 5);
  const std::uint64_t after = std::stoull(s.status.trouble.substr(s.status.trouble.rfind(' ')));
  SUBCASE("by a trim") {
    s.write({.stream = "kept", .what = proto::op::trim{after}});
  }
  SUBCASE("by a deletion") {
    s.write({.stream = "kept", .what = proto::op::remove{}});
  }
  s.run(2 * search_s + 2);
  CHECK(s.status.trouble.find("'kept'") == std::string::npos);
}

TEST_CASE("bucket: a lost pack is given up once its stream's retention has passed it") {
  tiered s;
  s.fill(100, 1);
  settings_change limit;
  limit[2] = 100;  // records
  s.write({.stream = "kept", .what = proto::op::configure{limit}});
  s.run(30);
  s.target->bucket.lose(s.target->packs().at(0));
  s.run(30);
  REQUIRE(s.status.trouble.find("'kept' before offset") != std::string::npos);
  s.fill(100, 1);
  s.run(60);
  CHECK(s.head().findings().missing_packs() == 0);
  CHECK(s.status.trouble == "");
}

namespace {

/// A few streams that grow, shrink and end at random, and what they should hold.
struct random_streams {
  struct stream {
    std::uint64_t lowest = 0;
    std::vector<std::string> records;
  };

  explicit random_streams(std::uint64_t seed) : dice(seed) {}

  void append(tiered& s, int count) {
    for (int i = 0; i < count; ++i) {
      // Streams with high numbers are rare, so they are in only some of the packs.
      const std::string name = fmt::format("s{}", dice.below(1 + dice.below(1 + dice.below(8))));
      const std::string& record = all[name].records.emplace_back(fmt::format("{:500}", ++written));
      s.write(append_of(record, name));
    }
  }
  void shrink(tiered& s) {
    if (all.empty()) return;
    const auto chosen = std::next(all.begin(), static_cast<int>(dice.below(all.size())));
    auto& [name, one] = *chosen;
    if (dice.one_in(3)) {
      s.write({.stream = name, .what = proto::op::remove{}});
      all.erase(chosen);
      return;
    }
    one.lowest += dice.below(one.records.size() - one.lowest + 1);
    s.write({.stream = name, .what = proto::op::trim{one.lowest}});
  }
  /// Trims what the trouble names. False: it names nothing.
  bool follow_advice(tiered& s) {
    const std::string advice = s.status.trouble;
    bool found = false;
    for (auto& [name, one] : all) {
      const std::string words = fmt::format("'{}' before offset ", name);
      const std::size_t at = advice.find(words);
      if (at == std::string::npos) continue;
      const std::uint64_t offset = std::stoull(advice.substr(at + words.size()));
      REQUIRE(offset > one.lowest);
      one.lowest = offset;
      s.write({.stream = name, .what = proto::op::trim{offset}});
      found = true;
    }
    return found;
  }
  void check(const tiered& s) const {
    for (const auto& [name, one] : all) {
      for (std::uint64_t offset = one.lowest; offset < one.records.size();) {
        const read_outcome got = s.ask(tiered::page(offset, 100, name));
        REQUIRE_MESSAGE(got.code == errc::none, got.detail);
        REQUIRE(!got.as<records_reply>().frames.empty());
        for (const record_frame& frame : got.as<records_reply>().frames)
          REQUIRE(frame.payload.text() == one.records.at(offset++));
      }
    }
  }

  sim_random dice;
  std::map<std::string, stream> all;
  int written = 0;
};

}  // namespace

TEST_CASE("bucket: after any loss, all live records survive but those that the advice gives up") {
  int advised = 0;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    tiered s;
    random_streams streams(seed);
    streams.append(s, 300);
    s.run(40);
    std::map<std::string, std::string> lost;
    for (const std::string& name : s.target->packs()) {
      if (!streams.dice.one_in(4)) continue;
      lost[name] = *s.target->bucket.find(name);
      s.target->bucket.lose(name);
    }
    s.restart();
    for (int step = 0; step < 12; ++step) {
      streams.append(s, 5);
      streams.shrink(s);
      s.run(5);
    }
    if (seed % 2 == 0) {
      for (const auto& [name, bytes] : lost)
        REQUIRE(s.target->bucket.open()->put(name, bytes).ok());
    } else {
      for (s.run(60); streams.follow_advice(s); s.run(60))
        ++advised;
    }
    s.run(700);
    CHECK(s.status.trouble == "");
    streams.check(s);
  }
  CHECK(advised > 0);
}

TEST_CASE("bucket: a lost pack is reported although its table is in the cache") {
  tiered s;
  // The table shares its chunk of the cache with the last records, so the pack needs several.
  s.keeper.emplace(s.env, actors::history_keeper_config{s.history, {k_mib_bytes, 0}, "/log", "c1"},
                   s.log->streams(), s.log->reader());
  s.keeper->set_voters(raft::node_id(1), {raft::node_id(1)});
  s.keeper->set_leading(true);
  sim_random dice(1);
  for (int i = 0; i < 300; ++i) {
    std::string noise(1000, ' ');
    std::ranges::generate(noise, [&] { return static_cast<char>(dice.next()); });
    s.write(append_of(noise, "kept"));
  }
  s.run();
  REQUIRE(s.target->packs().size() == 1);
  s.target->bucket.lose(s.target->packs().at(0));
  CHECK(s.ask(tiered::page(0)).code == errc::unavailable);
  s.run(10);
  CHECK(s.status.trouble.starts_with("the bucket has lost"));
}

TEST_CASE("bucket: a pack that is put back is not given up") {
  tiered s;
  s.fill(300, 1);
  s.run();
  const std::string name = s.target->packs().at(1);
  const std::string bytes = *s.target->bucket.find(name);
  s.target->bucket.lose(name);
  s.restart();
  s.run(60);  // a sweep finds it
  CHECK(s.status.trouble.starts_with("the bucket has lost"));
  REQUIRE(s.target->bucket.open()->put(name, bytes).ok());
  s.run(660);
  CHECK(s.status.trouble == "");
  CHECK(s.text() == s.kept);
}

TEST_CASE("bucket: uploads go on without the owner and the oldest pack") {
  tiered s;
  s.fill(300, 1);
  s.run();
  s.target->bucket.lose(s.target->packs().at(0));
  s.target->bucket.lose(actors::k_owner_name);
  s.fill(100, 1);
  s.run();
  CHECK(s.counts().local_from.value() >= 400);
}

TEST_CASE("bucket: packs expire while no upload succeeds") {
  tiered s;
  s.fill(300, 1);
  s.run();
  s.target->bucket.set_faults({.forgotten_one_in = 1});
  s.fill(100, 1);
  s.run(10);
  REQUIRE(s.status.trouble.starts_with("cannot upload"));
  s.begin_at(s.counts().next_position);
  s.run(40);
  CHECK(s.target->packs().empty());
}

TEST_CASE("bucket: a failed read shows as trouble for a while") {
  tiered s;
  s.history.upload_after_ms = 1'000'000;
  s.fill(100, 1);
  s.env.advance_ms(2'000'000);
  s.restart();
  s.run();
  s.restart();
  s.run(2);
  s.target->bucket.set_faults({.down = true});
  CHECK(s.ask(tiered::page(0)).code == errc::unavailable);
  s.target->bucket.set_faults({});
  s.run(2);
  CHECK(s.status.trouble.starts_with(k_bucket_read_failed));
  s.run(30);
  CHECK(s.status.trouble == "");
}

}  // namespace cairn::testing::bucket_test
