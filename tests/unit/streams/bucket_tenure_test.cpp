// Who may write and delete in a bucket: copies, recoveries, takeovers and unknown packs.
#include "actors/history/catalog.hpp"
#include "actors/history/pack_check.hpp"
#include "proto/cluster_context.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

namespace cairn::testing::bucket_test::tenure_test {

void tell(tiered& s, const v1::HistoryCommand& c) {
  const std::string body = c.SerializeAsString();
  s.write({.what = proto::op::history{body}});
}

void take_over(tiered& s) {
  v1::HistoryCommand c;
  c.mutable_takeover();
  tell(s, c);
}

/// False: refused.
bool discard(tiered& s, std::uint64_t unknown) {
  v1::HistoryCommand c;
  c.mutable_discard()->set_unknown_packs(unknown);
  tell(s, c);
  return s.head().findings().unknown_packs() == 0;
}

bool says(const tiered& s, std::string_view words) {
  return s.status.trouble.find(words) != std::string::npos;
}

void remove_kept(tiered& s) {
  s.write({.stream = "kept", .what = proto::op::remove{}});
  s.kept.clear();
}

bool has_all(const test_target& target, const std::vector<std::string>& packs) {
  return std::ranges::includes(target.packs(), packs);
}

/// Two nodes with the same seeds and so the same past, each with a bucket of its own at first.
struct twins {
  explicit twins(std::uint64_t erase_ms = 0)
      : original(std::make_shared<test_target>(), erase_ms),
        copy(std::make_shared<test_target>(), erase_ms) {
    original.fill(100, 2);
    copy.fill(100, 2);
    run();
    REQUIRE(copy.target->bucket.names() == original.target->bucket.names());
    packs = original.target->packs();
  }

  void start_copy(const std::string& cluster = "c1") {
    const auto own = std::exchange(copy.target, original.target);
    copy.history.target = original.target;
    for (int i = 0; i < 10'000; ++i)
      static_cast<void>(copy.env.random_u64());
    copy.restart();
    copy.start_keeper(cluster);
  }
  void run(int seconds = 60) {
    while (seconds-- > 0) {
      copy.run(1);
      original.run(1);
    }
  }

  tiered original;
  tiered copy;
  std::vector<std::string> packs;
};

/// A leader whose standby gets entries and questions only when the test says so.
struct two_sites : tiered {
  two_sites() {
    far.store->set_members(raft::node_id(2), {});  // so it tells nothing unasked
    set_standby(true);
    fill(100, 1);
    run();
    packs = target->packs();
    REQUIRE(!packs.empty());
  }

  void set_standby(bool is_member) {
    raft::configuration members;
    members.voters = {raft::node_id(1)};
    if (is_member) members.learners = {raft::node_id(2)};
    const proto::cluster_member standby{2, "west", "d", "p", "", "", "", {}, {}, true};
    members.context = proto::encode(proto::cluster_context{"c1", 3, {standby}});
    store->set_members(raft::node_id(1), members.members(), members.learners);
    keeper->set_standbys(members);
  }
  [[nodiscard]] log_index applied() const { return log->streams()->summary().applied.entry.index; }
  /// Only its index counts, so it gets other entries.
  void answer_with(log_index entry) {
    while (far.log->log().next_index() <= entry)
      far.write(append_of("x", "kept"));
    work(2, &far);
  }

  stored_streams far;
  std::vector<std::string> packs;
};

TEST_CASE("tenure: a pack stays until each standby has applied the entry that has trashed it") {
  two_sites s;
  const log_index before = s.applied();
  s.begin_at(s.counts().next_position);
  s.run();
  s.answer_with(before);
  s.run();
  CHECK(has_all(*s.target, s.packs));
  CHECK(says(s, "If west has replaced"));
  CHECK(s.status.writes);

  SUBCASE("it catches up, and is silent again") {
    s.answer_with(s.applied());
  }
  SUBCASE("a new leader asks again") {
    s.restart();
    s.set_standby(true);
    s.run();
    CHECK(has_all(*s.target, s.packs));
    s.answer_with(s.applied());
  }
  SUBCASE("it is removed") {
    s.set_standby(false);
  }
  s.run();
  CHECK(s.target->packs().empty());
  CHECK(s.status.trouble == "");
}

TEST_CASE("tenure: a discarded pack waits for the standby too, but old catalogs do not") {
  two_sites s;
  const std::string unknown = actors::pack_name(1, actors::k_pack_token_bit + 7);
  REQUIRE(s.target->bucket.open()->put(unknown, "of another log").ok());
  s.run(20);
  s.answer_with(s.applied());
  REQUIRE(s.head().findings().unknown_packs() == 1);
  REQUIRE(discard(s, 1));
  const std::vector<std::string> catalogs = s.target->catalogs();
  s.restart();
  s.set_standby(true);
  s.run();
  CHECK(s.target->bucket.find(unknown) != nullptr);
  CHECK(!std::ranges::includes(s.target->catalogs(), catalogs));
  s.answer_with(s.applied());
  s.run(10);
  CHECK(s.target->bucket.find(unknown) == nullptr);
}

TEST_CASE("tenure: a running original beats its copy") {
  twins t;
  SUBCASE("after its wait") {}
  SUBCASE("during its wait") {
    t.original.restart();
    t.copy.restart();
    t.run(1);
  }
  t.start_copy();
  remove_kept(t.copy);
  t.copy.fill(1, 1);
  t.run();
  CHECK(has_all(*t.original.target, t.packs));
  CHECK(t.original.status.writes);
  CHECK(t.original.status.trouble == "");
  CHECK(!t.copy.status.writes);
  CHECK(says(t.copy, "is a foreign catalog"));

  take_over(t.copy);
  t.run(30);
  t.original.target->bucket.lose(actors::k_owner_name);
  t.run(30);
  CHECK(!t.copy.head().takes_over());
  CHECK(!t.copy.status.writes);
  CHECK(t.original.status.writes);
  CHECK(has_all(*t.original.target, t.packs));
}

TEST_CASE("tenure: two that start together both stop, until one takes over") {
  twins t;
  t.start_copy();
  t.original.restart();
  for (int command = 0; command < 2; ++command) {
    for (tiered* const one : {&t.original, &t.copy}) {
      one->submit(one->step().value());
      one->keeper->command_ended(errc::none);
    }
  }
  remove_kept(t.copy);
  t.run();
  CHECK(!t.original.status.writes);
  CHECK(!t.copy.status.writes);
  take_over(t.original);
  t.run();
  CHECK(t.original.status.writes);
  CHECK(!t.copy.status.writes);
  CHECK(has_all(*t.original.target, t.packs));
}

TEST_CASE("tenure: an answered catalog lets later leaders upload, but not delete") {
  twins t;
  t.start_copy();
  t.copy.run(1);
  t.original.run(10);
  t.original.restart();
  t.original.delete_junk();
  t.original.fill(10, 1);
  const record_offset end = t.original.log->range().next;
  t.original.run();
  CHECK(t.original.counts().next_position >= end);
  CHECK(says(t.original, "cannot delete"));
  CHECK(has_all(*t.original.target, t.packs));
  take_over(t.original);
  t.original.run();
  CHECK(t.original.status.trouble == "");
  CHECK(t.original.target->packs().size() == t.original.counts().packs);
}

TEST_CASE("tenure: a takeover rebuilds rewritten packs, and erasure waits for the unknown ones") {
  twins t(9000);
  t.original.delete_junk();
  t.original.fill(10, 1);
  t.original.run();
  REQUIRE(!has_all(*t.original.target, t.packs));
  t.start_copy("recovered");
  tiered& s = t.copy;
  s.run(20);
  CHECK(!s.status.writes);
  CHECK(!says(s, "trim"));
  CHECK(s.head().findings().missing_packs() == t.packs.size());
  CHECK(!discard(s, s.head().findings().unknown_packs()));

  SUBCASE("by command") {
    take_over(s);
  }
  SUBCASE("by deleting the owner") {
    s.target->bucket.lose(actors::k_owner_name);
  }
  s.run(20);
  CHECK(s.status.writes);
  CHECK(s.text() == s.kept);
  CHECK(says(s, "'junk' before offset 50"));
  CHECK(s.ask(tiered::page(0, 1, "junk")).code != errc::none);

  s.delete_junk();
  remove_kept(s);
  const record_offset end = s.log->range().next;
  s.run(30);
  CHECK(s.status.trouble == "");
  CHECK(s.store->counts().erasure.erased_to < end);
  const std::uint64_t unknown = s.head().findings().unknown_packs();
  CHECK(!discard(s, unknown + 1));
  CHECK(discard(s, unknown));
  for (int seconds = 0; s.store->counts().erasure.erased_to < end; ++seconds) {
    REQUIRE(seconds < 60);
    s.run(1);
  }
  CHECK(s.target->packs().size() == s.counts().packs + s.counts().trash);
}

TEST_CASE("tenure: the newest catalog names no rewritten pack that is deleted") {
  tiered s;
  s.fill(300, 2);
  s.run();
  s.delete_junk();
  for (int seconds = 0; seconds < 60; ++seconds) {
    s.run(1);
    const auto catalog =
        actors::read_catalog(*s.target->bucket.open(), s.target->catalogs().back());
    for (const v1::PackRow& pack : catalog->packs())
      REQUIRE(s.target->bucket.find(actors::name_of(pack)) != nullptr);
    REQUIRE(s.target->bucket.find(catalog->streams_in()) != nullptr);
  }
  CHECK(s.counts().record_bytes < 151 * 500);
  CHECK(s.target->catalogs().size() <= 2);
}

TEST_CASE("tenure: a deleted pack that comes back fails verify, and is never deleted unasked") {
  tiered s;
  s.fill(10, 2);
  s.run();
  const std::string name = s.target->packs().at(0);
  const std::string bytes = *s.target->bucket.find(name);
  s.delete_junk();
  s.run(120);
  REQUIRE(s.store->save().ok());
  const actors::stream_files files(s.env, "/log");
  const auto damage = [&] {
    return actors::check_packs(files, s.target, [](auto, auto) {})->damage;
  };
  CHECK(damage().empty());
  REQUIRE(s.target->bucket.open()->put(name, bytes).ok());
  CHECK(damage().size() == 1);
  s.run();
  CHECK(s.target->bucket.find(name) != nullptr);
  CHECK(discard(s, 1));
  s.run(10);
  CHECK(damage().empty());
}

TEST_CASE("tenure: an emptied bucket is claimed again once no stream needs its packs") {
  tiered s(std::make_shared<test_target>(), 9000);
  s.fill(100, 1);
  s.run();
  for (const std::string& name : s.target->bucket.names())
    s.target->bucket.lose(name);
  s.run(20);
  CHECK(s.target->bucket.names().empty());
  CHECK(says(s, "'kept'"));
  remove_kept(s);
  s.fill(10, 1);
  const record_offset end = s.log->range().next;
  s.run(30);
  CHECK(s.status.trouble == "");
  CHECK(s.counts().local_from >= end);
  CHECK(s.store->counts().erasure.erased_to >= end);
  CHECK(s.ask({log_query{}}).code == errc::none);
}

TEST_CASE("tenure: a leader does not upload packs again to a place that the cluster has left") {
  tiered s;
  s.run(10);
  const auto left = s.target;
  for (const auto& target : {std::make_shared<test_target>(), left}) {
    s.keeper.reset();
    s.history.target = target;
    s.restart();
    s.keeper->set_voters(raft::node_id(1), {raft::node_id(1), raft::node_id(2)});
    s.fill(10, 1);
    s.run();
  }
  CHECK(s.counts().packs == 1);
  CHECK(left->packs().empty());
  CHECK(says(s, "Check --history-target"));
}

TEST_CASE("tenure: a leader with another target does not go on with a takeover") {
  tiered s;
  s.keeper->set_voters(raft::node_id(1), {raft::node_id(1), raft::node_id(2)});
  s.fill(10, 1);
  s.run();
  take_over(s);
  const auto other = std::make_shared<test_target>();
  s.history.target = other;
  s.restart();
  s.run();
  CHECK(!s.head().takes_over());
  CHECK(other->bucket.names().empty());
}

TEST_CASE("tenure: without new packs, only changed streams cause a catalog") {
  tiered s;
  s.fill(10, 2);
  s.run();
  s.begin_at(s.log->range().next);
  s.run();
  const std::uint64_t job = s.head().catalog().job();
  s.begin_at(s.log->range().next);
  s.run(200);
  CHECK(s.head().catalog().job() == job);
  s.delete_junk();
  s.run(200);
  CHECK(s.head().streams_catalog().job() > job);
}

TEST_CASE("tenure: a rewritten pack stays while its successor is missing") {
  tiered s;
  s.fill(10, 2);
  s.run();
  const std::vector<std::string> old = s.target->packs();
  s.delete_junk();
  for (int seconds = 0; s.counts().trash == 0; ++seconds) {
    REQUIRE(seconds < 60);
    s.run(1);
  }
  s.target->bucket.lose(s.log->streams()->with_state([](const auto& state, const auto&) {
    return actors::name_of(*state.history().object_after(0));
  }));
  s.run();
  CHECK(has_all(*s.target, old));
  remove_kept(s);
  s.run();
  CHECK(!has_all(*s.target, old));
}

TEST_CASE("tenure: a damaged catalog fails verify, and holds up a takeover that needs it") {
  twins t;
  t.original.delete_junk();
  t.original.run(120);
  REQUIRE(t.original.store->save().ok());
  const auto target = t.original.target;
  const std::string name = target->catalogs().back();
  const std::string bytes = *target->bucket.find(name);
  for (const std::string& one : target->catalogs())
    one == name ? target->bucket.damage(one) : target->bucket.lose(one);
  const actors::stream_files files(t.original.env, "/log");
  CHECK(actors::check_packs(files, target, [](auto, auto) {})->damage.size() == 1);
  t.start_copy("recovered");
  take_over(t.copy);
  t.copy.run();
  CHECK(says(t.copy, name + " is damaged"));
  REQUIRE(target->bucket.open()->put(name, bytes).ok());
  t.copy.run();
  CHECK(t.copy.text() == t.copy.kept);
}

TEST_CASE("tenure: in a full bucket, a new leader deletes expired packs after a takeover") {
  tiered s;
  s.fill(100, 1);
  s.run();
  s.target->bucket.set_faults({.full = true});
  s.expire();
  s.run();
  CHECK(!s.target->packs().empty());
  take_over(s);
  s.run();
  CHECK(s.target->packs().empty());
  s.target->bucket.set_faults({});
  s.run();
  CHECK(!s.head().takes_over());
  CHECK(s.status.trouble == "");
}

TEST_CASE("tenure: a node keeps its records until a majority has read their pack") {
  tiered s;
  s.keeper->set_voters(raft::node_id(1), {raft::node_id(1), raft::node_id(2), raft::node_id(3)});
  s.fill(100, 1);
  s.run();
  REQUIRE(s.counts().packs > 0);
  const auto read_by = [&](std::uint64_t node) {
    v1::HistoryCommand c;
    c.mutable_read()->set_node(node);
    c.mutable_read()->set_position(s.counts().next_position.value());
    tell(s, c);
    s.run(5);
  };
  read_by(4);  // a learner
  CHECK(s.counts().local_from == record_offset{});
  read_by(2);
  CHECK(s.counts().local_from == s.counts().next_position);
}

TEST_CASE("tenure: a member with another target keeps its records when it would catch up") {
  tiered leader;
  tiered member;
  for (tiered* const one : {&leader, &member}) {
    one->run(1);
    one->fill(100, 1);
  }
  leader.run();
  REQUIRE(leader.store->save().ok());
  const auto catch_up_with = [&](std::shared_ptr<test_target> target) {
    member.keeper.reset();
    member.history.target = std::move(target);
    member.restart();
    member.keeper->set_leading(false);
    member.run(1);
    member.store->catch_up(offer_of(leader));
    member.work(20, &leader);
  };
  catch_up_with(std::make_shared<test_target>());
  CHECK(!member.copied);
  CHECK(member.has(member.kept));
  catch_up_with(leader.target);
  CHECK(member.copied);
}

}  // namespace cairn::testing::bucket_test::tenure_test
