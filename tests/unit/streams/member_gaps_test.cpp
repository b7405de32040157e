// Members that have cut the same gap in different places.
#include "tests/unit/streams/compacting.hpp"

namespace cairn::testing::compactor_test {
namespace {

struct two_members {
  two_members() {
    for (with_bucket* const s : {&leader, &member}) {
      s->history.upload_after_ms = 60'000;
      s->restart();
    }
    member.keeper->set_leading(false);
    leader.on_commit = [this](const raft::entry& e) { entries.push_back(e); };
  }

  /// The member lets go of what a pack has before it compacts, so its gaps begin later.
  void catch_up() {
    member.env.advance_ms(leader.env.now_ms() - member.env.now_ms());
    for (const raft::entry& e : std::exchange(entries, {}))
      member.commit(e);
    for (int i = 0; i < 50; ++i) {
      static_cast<void>(member.step());
      static_cast<void>(member.store->work());
    }
    member.next = leader.next;
  }

  /// Null: no object has this position or a later one.
  [[nodiscard]] actors::pack_row object_after(record_offset position) const {
    return leader.log->streams()->with_state([&](const actors::stream_state& state, const auto&) {
      return state.history().object_after(position.value());
    });
  }

  /// Writes the key "a" five times. The first record's pack is lost and dropped, and the member's
  /// gap row points into it. The next pack has the leader's row, which begins with that record.
  void drop_start_of_gap() {
    const record_offset first = leader.log->range().next;
    leader.put({"a"});
    leader.write(append_of("plain", "other"));
    leader.seal();
    leader.env.advance_ms(50'000);
    leader.put({"a"});
    leader.put({"a"});
    const record_offset last = leader.log->range().next;
    leader.write(append_of("plain", "third"));  // the next pack will end here
    leader.pass(40);
    const actors::pack_row lost = object_after(first);
    REQUIRE((lost != nullptr && lost->begin() <= first.value() && lost->end() < last.value()));
    catch_up();
    leader.target->bucket.lose(actors::pack_name(lost->job(), lost->token()));
    leader.write({.stream = "other", .what = proto::op::remove{}});
    leader.put({"a"});
    leader.put({"a"});
    for (int second = 0; second < 15; ++second) {
      leader.pass(1);
      catch_up();
    }
    leader.restart();  // or the table in its memory would let it merge the lost pack
    for (int second = 0; second < 40 && !object_after(last); ++second)
      leader.pass(1);
    // The gap is in the bucket now. This deletion makes the leader look at its loss again.
    leader.write({.stream = "third", .what = proto::op::remove{}});
    // Stop before the packs around it are merged, which would hide the difference.
    for (int step = 0; object_after(first)->token() == lost->token(); ++step) {
      REQUIRE(step < 1000);
      if (const auto command = leader.step()) {
        leader.submit(*command);
        leader.keeper->command_ended(errc::none);
      } else if (step % 10 == 0) {
        leader.lead();
        leader.work(1);
      }
    }
    REQUIRE(object_after(first)->begin() == lost->end());
    catch_up();
  }

  with_bucket leader{std::make_shared<bucket_test::test_target>(), 0U, 0U};  // without a cache
  with_bucket member{leader.target};
  std::vector<raft::entry> entries;  // that the member lacks
};

TEST_CASE_FIXTURE(two_members, "gaps: the uploader's gap stands in for a dropped pack") {
  drop_start_of_gap();
  CHECK(member.shown() == leader.latest);
}

TEST_CASE_FIXTURE(two_members, "gaps: the last records include those before a dropped pack") {
  std::string noise(100'000, ' ');  // its pack is too large to be merged with the small ones
  std::ranges::generate(noise, [this] { return static_cast<char>(leader.dice.next()); });
  const record_offset cold = leader.log->range().next;
  leader.put({"cold"}, noise);
  leader.seal();
  leader.pass(100);
  catch_up();
  drop_start_of_gap();
  CHECK(member.shown() == leader.latest);
  tail_query query{.prefix = "kept", .records = 2};
  for (int step = 0; !query.so_far.is_complete; ++step) {
    REQUIRE(step < 1000);
    const actors::read_outcome got = member.ask({query});
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    query.so_far = got.as<tail_reply>();
  }
  CHECK(query.so_far.records == 2);
  CHECK(query.so_far.start == cold);
}

TEST_CASE_FIXTURE(two_members, "gaps: a read needs no bucket if all before its gap has expired") {
  const unix_ms first_ms = leader.env.now_ms();
  drop_start_of_gap();
  leader.set(&stream_settings::retention_ms,
             static_cast<std::uint64_t>(leader.env.now_ms() - first_ms - 25'000));
  leader.write_control();
  catch_up();
  member.target->bucket.set_faults({.down = true});
  const actors::read_outcome got = member.ask({records_query{.stream = "kept"}});
  REQUIRE_MESSAGE(got.code == errc::none, got.detail);
  CHECK(got.as<records_reply>().bounds.lowest == record_offset(1));
}

}  // namespace
}  // namespace cairn::testing::compactor_test
