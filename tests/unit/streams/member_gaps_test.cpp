// Members that have cut the same gap in different places.
#include "actors/streams/live/rewriter.hpp"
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
      if (reads_new_packs) static_cast<void>(member.step());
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

  /// Writes a record whose pack is too large to be merged with small ones. Returns its position.
  record_offset put_cold() {
    std::string noise(100'000, ' ');
    std::ranges::generate(noise, [this] { return static_cast<char>(leader.dice.next()); });
    const record_offset position = leader.log->range().next;
    leader.put({"cold"}, noise);
    leader.seal();
    leader.pass(100);
    catch_up();
    return position;
  }

  /// Sets a retention by age that ends the older records on both members.
  void expire_before(unix_ms time_ms) {
    leader.set(&stream_settings::retention_ms,
               static_cast<std::uint64_t>(leader.env.now_ms() - time_ms));
    leader.write_control();
    catch_up();
  }

  /// The member's search for the last two records.
  [[nodiscard]] result<tail_reply> last_two() const {
    tail_query query{.prefix = "kept", .records = 2};
    for (int step = 0; !query.so_far.is_complete; ++step) {
      REQUIRE(step < 1000);
      const actors::read_outcome got = member.ask({query});
      if (got.code != errc::none) return error{got.code, got.detail};
      query.so_far = got.as<tail_reply>();
    }
    return query.so_far;
  }
  void check_last_two(record_offset start) const {
    const auto found = last_two();
    REQUIRE_MESSAGE(found.ok(), found.error().detail);
    CHECK(found->records == 2);
    CHECK(found->start == start);
  }

  /// Writes the key "a" five times. The first record's pack is lost and dropped, and the member's
  /// gap row points into it. The next pack has the leader's row, which begins with that record.
  void drop_start_of_gap(bool member_reads_next_pack = true) {
    const record_offset first = leader.log->range().next;
    leader.put({"a"});
    leader.write(append_of("plain", "other"));
    leader.seal();
    leader.env.advance_ms(50'000);
    const auto put_twice = [this] {
      leader.put({"a"});
      leader.put({"a"});
    };
    if (has_runs_in_next_pack) put_twice();
    const record_offset last = leader.log->range().next;
    leader.write(append_of("plain", "third"));  // the next pack will end here
    if (!has_runs_in_next_pack) {
      leader.env.advance_ms(8000);
      put_twice();
    }
    leader.pass(40);
    const actors::pack_row lost = object_after(first);
    REQUIRE((lost != nullptr && lost->begin() <= first.value() && lost->end() <= last.value()));
    catch_up();
    reads_new_packs = member_reads_next_pack;
    leader.target->bucket.lose(actors::pack_name(lost->job(), lost->token()));
    leader.write({.stream = "other", .what = proto::op::remove{}});
    put_twice();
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

  /// Replaces a pack with one that has the same rows, and ends at `end`. With `may_have_holes`,
  /// the new pack counts as one that a takeover has rebuilt.
  void rewrite(const actors::pack_row& pack, std::uint64_t end, bool may_have_holes) {
    v1::HistoryCommand command;
    const auto send = [&] {
      const std::string body = command.SerializeAsString();
      leader.write({.what = proto::op::history{body}});
    };
    command.mutable_begin()->set_last_job(leader.head().last_job());
    command.mutable_begin()->set_token(pack->token() ^ 1U);
    send();
    v1::PackRow row;
    row.set_job(leader.head().last_job());
    row.set_token(leader.head().open_token());
    row.set_begin(pack->begin());
    row.set_end(end);
    const auto streams = leader.log->streams();
    actors::live_scan scan(*streams, *streams->tables()->history->reader, *pack);
    actors::rewriter to(row.token(), row.begin());
    REQUIRE(to.add(scan).ok());
    const std::string built = to.finish(row);
    if (!built.empty())
      REQUIRE(leader.target->bucket.open()->put(actors::name_of(row), built).ok());
    *command.mutable_commit()->mutable_pack() = row;
    command.mutable_commit()->set_open_bytes(leader.head().open_bytes());
    command.mutable_commit()->set_may_have_holes(may_have_holes);
    send();
    REQUIRE(leader.head().last_commit() == row.job());
    catch_up();
  }

  /// Extends the pack of `cold` over the dropped one, as a merge with a pack of other streams does.
  /// The leader would merge it with the next pack, and the result would have the gap row.
  void merge_across_loss(record_offset cold) {
    const actors::pack_row older = object_after(cold);
    const actors::pack_row with_gap = object_after(record_offset(older->end()));
    REQUIRE(older->end() < with_gap->begin());
    rewrite(older, with_gap->begin(), false);
  }

  /// Rebuilds all packs as a takeover may. The history is then marked while any stream has a hole.
  void suspect_holes() {
    for (actors::pack_row pack = object_after(record_offset(0)); pack != nullptr;
         pack = object_after(record_offset(pack->end())))
      rewrite(pack, pack->end(), true);
    REQUIRE(leader.head().may_have_holes());
  }

  /// Checks that the member never answers offset_trimmed for an unexpired offset in a dropped pack.
  void check_unexpired_offset(bool may_have_holes) {
    std::optional<record_offset> cold;
    SUBCASE("the stream begins in the dropped pack") {}
    SUBCASE("the member's row begins after the next pack") {
      has_runs_in_next_pack = false;
    }
    SUBCASE("an expired pack has been merged across the dropped one") {
      cold = put_cold();
    }
    const unix_ms first_ms = leader.env.now_ms();
    const std::uint64_t first = leader.next;
    drop_start_of_gap(false);
    if (cold) merge_across_loss(*cold);
    if (may_have_holes) suspect_holes();
    expire_before(first_ms - 30'000);
    REQUIRE(leader.ask(with_bucket::page(first)).code == errc::none);
    CHECK(member.ask(with_bucket::page(first)).code == errc::unavailable);

    reads_new_packs = true;
    catch_up();
    const actors::read_outcome got = member.ask(with_bucket::page(first));
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    CHECK(got.as<records_reply>().bounds.lowest == record_offset(first));
    CHECK(got.as<records_reply>().searched_to > record_offset(first));
    if (cold) CHECK(member.ask(with_bucket::page(0)).code == errc::offset_trimmed);
  }

  with_bucket leader{std::make_shared<bucket_test::test_target>(), 0U, 0U};  // without a cache
  with_bucket member{leader.target};
  std::vector<raft::entry> entries;   // that the member lacks
  bool has_runs_in_next_pack = true;  // if not, the leader's gap only passes through that pack
  bool reads_new_packs = true;        // if not, the member keeps its own tables
};

TEST_CASE_FIXTURE(two_members, "gaps: the uploader's gap stands in for a dropped pack") {
  drop_start_of_gap();
  CHECK(member.shown() == leader.latest);
}

TEST_CASE_FIXTURE(two_members, "gaps: the last records include those before a dropped pack") {
  const record_offset cold = put_cold();
  drop_start_of_gap();
  CHECK(member.shown() == leader.latest);
  check_last_two(cold);
}

TEST_CASE_FIXTURE(two_members, "gaps: the uploader's gap is found after a merge across the loss") {
  const record_offset cold = put_cold();
  drop_start_of_gap();
  merge_across_loss(cold);
  CHECK(member.shown() == leader.latest);
  check_last_two(cold);
}

TEST_CASE_FIXTURE(two_members, "gaps: a member without the uploader's gap hides no older record") {
  leader.set(&stream_settings::retention_ms, 86'400'000);  // so the lowest offset takes a search
  const record_offset cold = put_cold();
  SUBCASE("the dropped pack is empty") {
    drop_start_of_gap(false);
  }
  SUBCASE("the member's row begins after the next pack") {
    has_runs_in_next_pack = false;
    drop_start_of_gap(false);
  }
  SUBCASE("an older pack has been merged across the dropped one") {
    drop_start_of_gap(false);
    merge_across_loss(cold);
  }
  leader.write_control();
  catch_up();
  CHECK(last_two().code() == errc::unavailable);
  CHECK(member.ask({records_query{.stream = "kept"}}).code == errc::unavailable);
  // For offset_trimmed, a Kafka consumer would skip to the end.
  CHECK(member.ask(with_bucket::page(1)).code == errc::unavailable);
  CHECK(member.ask(with_bucket::page(leader.next - 1)).code == errc::none);

  reads_new_packs = true;
  catch_up();
  CHECK(member.shown() == leader.latest);
  CHECK(member.ask(with_bucket::page(1)).code == errc::none);
  check_last_two(cold);
}

TEST_CASE_FIXTURE(two_members, "gaps: a member without the uploader's gap reads a trimmed stream") {
  put_cold();
  drop_start_of_gap(false);
  leader.write({.stream = "kept", .what = proto::op::trim{2}});
  catch_up();
  CHECK(member.ask(with_bucket::page(2)).code == errc::none);
  const auto found = last_two();
  REQUIRE_MESSAGE(found.ok(), found.error().detail);
  CHECK(found->records == 1);
}

TEST_CASE_FIXTURE(two_members, "gaps: an offset in a dropped pack is not taken for expired") {
  check_unexpired_offset(false);
}

TEST_CASE_FIXTURE(two_members,
                  "gaps: after a takeover, a dropped offset is not taken for expired") {
  check_unexpired_offset(true);
}

TEST_CASE_FIXTURE(two_members, "gaps: after a takeover, a dropped pack is not taken for a hole") {
  const record_offset cold = put_cold();
  drop_start_of_gap();
  suspect_holes();
  CHECK(member.shown() == leader.latest);
  check_last_two(cold);
}

TEST_CASE_FIXTURE(two_members, "gaps: after a takeover, expired runs are not taken for holes") {
  drop_start_of_gap();
  leader.pass(100);
  const unix_ms last_ms = leader.env.now_ms();
  put_cold();
  expire_before(last_ms - 1000);
  suspect_holes();  // the new packs leave out the expired rows
  CHECK(leader.ask(with_bucket::page(0)).code == errc::offset_trimmed);
  CHECK(member.ask(with_bucket::page(0)).code == errc::offset_trimmed);
}

TEST_CASE_FIXTURE(two_members, "gaps: an offset in a dropped pack expires with its gap") {
  drop_start_of_gap();
  leader.pass(100);
  const unix_ms last_ms = leader.env.now_ms();
  leader.put({"b"});
  expire_before(last_ms - 1000);
  CHECK(leader.ask(with_bucket::page(0)).code == errc::offset_trimmed);
  CHECK(member.ask(with_bucket::page(0)).code == errc::offset_trimmed);
}

TEST_CASE_FIXTURE(two_members, "gaps: a read needs no bucket if all before its gap has expired") {
  const unix_ms first_ms = leader.env.now_ms();
  SUBCASE("the member reads the uploader's gap") {
    drop_start_of_gap();
  }
  SUBCASE("the member reads its own table") {
    drop_start_of_gap(false);
  }
  expire_before(first_ms + 25'000);
  member.target->bucket.set_faults({.down = true});
  const actors::read_outcome got = member.ask({records_query{.stream = "kept"}});
  REQUIRE_MESSAGE(got.code == errc::none, got.detail);
  CHECK(got.as<records_reply>().bounds.lowest == record_offset(1));
}

}  // namespace
}  // namespace cairn::testing::compactor_test
