// A bucket that loses objects, or takes no more.
#include "actors/state/stream_state.hpp"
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
  s.run(10);
  CHECK(s.status.trouble.ends_with(fmt::format("streams: 'kept' before offset {}", after)));
  CHECK(s.ask(tiered::page(after - 1)).code == errc::unavailable);

  s.write({.stream = "kept", .what = proto::op::trim{after}});
  s.run(120);
  CHECK(s.status.trouble == "");
  CHECK(s.ask({log_query{}}).code == errc::none);
  CHECK(s.text(after) == s.kept.substr(after * 500));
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
  s.run(2);
  CHECK(s.status.trouble.starts_with(k_bucket_read_failed));
  s.run(30);
  CHECK(s.status.trouble == "");
}

}  // namespace cairn::testing::bucket_test
