// Members that have cut the same gap in different places.
#include "tests/unit/streams/compacting.hpp"

namespace cairn::testing::compactor_test {

TEST_CASE("gaps: a member whose gap leads into a dropped pack reads the uploader's gap") {
  with_bucket leader(std::make_shared<bucket_test::test_target>(), 0U, 0U);  // without a cache
  with_bucket member(leader.target);
  for (with_bucket* const s : {&leader, &member}) {
    s->history.upload_after_ms = 60'000;
    s->restart();
  }
  member.keeper->set_leading(false);
  std::vector<raft::entry> entries;
  leader.on_commit = [&entries](const raft::entry& e) { entries.push_back(e); };
  // It lets go of what a pack has before it compacts, so its gap begins later than the leader's.
  const auto catch_up = [&] {
    member.env.advance_ms(leader.env.now_ms() - member.env.now_ms());
    for (const raft::entry& e : std::exchange(entries, {}))
      member.commit(e);
    for (int i = 0; i < 50; ++i) {
      static_cast<void>(member.step());
      static_cast<void>(member.store->work());
    }
  };
  leader.put({"a"});
  leader.write(append_of("plain", "other"));
  leader.seal();
  leader.env.advance_ms(50'000);
  leader.put({"a"});
  leader.put({"a"});
  leader.write(append_of("plain", "third"));  // the second pack will end here
  leader.pass(40);
  REQUIRE(leader.target->packs().size() == 1);
  catch_up();
  leader.target->bucket.lose(leader.target->packs()[0]);
  leader.write({.stream = "other", .what = proto::op::remove{}});
  leader.put({"a"});
  leader.put({"a"});
  for (int second = 0; second < 15; ++second) {
    leader.pass(1);
    catch_up();
  }
  leader.restart();  // or the table in its memory would let it merge the lost pack
  for (int second = 0; second < 40 && leader.target->packs().empty(); ++second)
    leader.pass(1);
  // The gap is in the bucket now. This deletion makes the leader look at its loss again.
  leader.write({.stream = "third", .what = proto::op::remove{}});
  // Stop before the empty pack is merged with the next one, which would hide the difference.
  const auto is_dropped = [](const actors::stream_state& state, const auto&) {
    return state.history().packs().at(0)->file_bytes() == 0;
  };
  for (int step = 0; !leader.log->streams()->with_state(is_dropped); ++step) {
    REQUIRE(step < 1000);
    if (const auto command = leader.step()) {
      leader.submit(*command);
      leader.keeper->command_ended(errc::none);
    } else if (step % 10 == 0) {
      leader.lead();
      leader.work(1);
    }
  }
  catch_up();
  member.next = leader.next;
  CHECK(member.shown() == leader.latest);
}

}  // namespace cairn::testing::compactor_test
