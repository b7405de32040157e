// How members come and go. The numbers are Kafka's error codes.
#include "tests/unit/groups/group_rig.hpp"

namespace cairn::testing {

TEST_CASE("group: members that start together share the first generation") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  const auto first = rig.join(a);
  rig.wait(99);
  const auto second = rig.join(b);
  rig.wait(99);
  CHECK(rig.waits(first));
  CHECK(rig.describe().state() == v1::GROUP_PREPARING);
  rig.wait(1);
  const v1::Generation led = rig.joined(a, first).generation();
  CHECK(led.number() == 1);
  CHECK(led.leader() == a.id);
  CHECK(led.protocol() == "range");
  REQUIRE(led.members_size() == 2);
  CHECK(led.members(1).protocols(0).metadata() == "range topics");
  CHECK(rig.joined(b, second).generation().members().empty());

  rig.holds_log = true;
  const auto follower = rig.sync(b);
  const auto leader = rig.sync(a, {&a, &b});
  CHECK((rig.waits(follower) && rig.waits(leader)));
  CHECK(rig.describe().state() == v1::GROUP_COMPLETING);
  CHECK(rig.describe().generation().members(0).assignment().empty());
  rig.end_store();
  CHECK(rig.answer(follower).assignment() == "b");
  CHECK(rig.answer(leader).assignment() == "a");
  CHECK(rig.answer(rig.sync(b)).assignment() == "b");
  CHECK(rig.stored().members(1).assignment() == "b");
  CHECK(rig.describe().generation().members(0).assignment() == "a");
}

TEST_CASE("group: a stream of new members cannot delay the first generation for ever") {
  group_rig rig;
  const auto first = rig.join({"a"});
  for (int i = 0; i < 20; ++i) {
    CHECK(rig.waits(first));
    rig.join({"b"});
    rig.wait(50);
  }
  CHECK(rig.answer(first).generation().members_size() == 21);
}

TEST_CASE("group: a new member gets its id first, and is waited for while the id is valid") {
  group_rig rig;
  consumer a{.name = "a", .needs_id = true};
  consumer late{.name = "late", .session_ms = 3000, .needs_id = true};
  for (consumer* const one : {&a, &late}) {
    const auto asked = rig.join(*one);
    CHECK(rig.error(asked) == 79);
    one->id = rig.answer(asked).member();
  }
  CHECK(a.id.starts_with("a-"));
  CHECK(rig.describe().state() == v1::GROUP_EMPTY);
  const auto join = rig.join(a);
  rig.wait(2999);
  CHECK(rig.waits(join));
  rig.wait(1);
  CHECK(rig.answer(join).member() == a.id);
  CHECK(rig.error(rig.join(late)) == 25);
}

TEST_CASE("group: heartbeats and commits are judged in every state") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  const consumer outsider{"x"};
  CHECK(rig.check_commit(outsider) == 0);
  CHECK(rig.check_commit({.name = "x", .id = "x", .generation = 3}) == 22);
  CHECK(rig.heartbeat(outsider) == 25);
  CHECK(rig.core.group_count() == 0);
  rig.stabilise({&a});
  CHECK(rig.heartbeat(a) == 0);
  CHECK(rig.check_commit(a) == 0);
  CHECK(rig.check_commit(outsider) == 25);
  CHECK(rig.check_commit(outsider, true) == 0);
  CHECK(rig.check_commit({.name = "x", .id = "x"}, true) == 25);

  const auto second = rig.join(b);
  CHECK(rig.heartbeat(a) == 27);
  CHECK(rig.error(rig.sync(a)) == 27);
  CHECK(rig.check_commit(a) == 0);

  const consumer old = a;
  rig.joined(a, rig.join(a));
  rig.joined(b, second);
  CHECK(rig.heartbeat(a) == 0);
  CHECK(rig.check_commit(a) == 27);
  CHECK(rig.check_commit(a, true) == 0);
  CHECK(rig.check_commit(old, true) == 22);
  CHECK(rig.heartbeat(old) == 22);
  CHECK(rig.check_commit(old) == 22);
  CHECK(rig.error(rig.sync(old)) == 22);
}

TEST_CASE("group: a silent member is expelled, but a commit counts as a heartbeat") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  rig.stabilise({&a, &b});
  rig.wait(9999);
  CHECK(rig.check_commit(b) == 0);
  CHECK(rig.describe().state() == v1::GROUP_STABLE);
  rig.wait(1);
  CHECK(rig.heartbeat(a) == 25);
  CHECK(rig.heartbeat(b) == 27);
  const auto told =
      std::ranges::find(rig.notices, groups::notice::kind::expelled, &groups::notice::what);
  REQUIRE(told != rig.notices.end());
  CHECK(told->member == a.id);
  CHECK(rig.joined(b, rig.join(b)).generation().leader() == b.id);
}

TEST_CASE("group: a join waits up to the rebalance timeout, longer than its own session") {
  group_rig rig;
  consumer a{"a"};
  consumer b{.name = "b", .session_ms = 1000};
  SUBCASE("as asked") {}
  SUBCASE("cut to 30 minutes") {
    a.rebalance_ms = INT32_MAX;
  }
  rig.stabilise({&a});
  const auto join = rig.join(b);
  for (int ms = 0; ms < std::min(a.rebalance_ms, 1'800'000); ms += 5000) {
    REQUIRE(rig.waits(join));
    CHECK(rig.heartbeat(a) == 27);
    rig.wait(5000);
  }
  CHECK(rig.joined(b, join).generation().members_size() == 1);
  CHECK(rig.heartbeat(a) == 25);
}

TEST_CASE("group: a leader that never assigns is expelled, and the others join again") {
  group_rig rig;
  consumer a{.name = "a", .rebalance_ms = 5000};
  consumer b{.name = "b", .session_ms = 1000, .rebalance_ms = 5000};
  rig.join_all({&a, &b});
  const auto sync = rig.sync(b);
  rig.wait(4999);
  CHECK(rig.heartbeat(a) == 0);
  CHECK(rig.waits(sync));
  rig.wait(1);
  CHECK(rig.error(sync) == 27);
  CHECK(rig.heartbeat(a) == 25);
}

TEST_CASE("group: joining again causes a rebalance only for the leader, or after a change") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  rig.stabilise({&a, &b});
  CHECK(rig.joined(b, rig.join(b)).generation().number() == 1);
  CHECK(rig.heartbeat(a) == 0);
  consumer& again = b;
  SUBCASE("a change") {
    again.metadata = "more topics";
  }
  SUBCASE("the leader") {
    std::swap(a, b);
  }
  const auto lost = rig.join(again);
  CHECK(rig.heartbeat(a) == 27);
  const auto repeated = rig.join(again);
  CHECK(rig.error(lost) == 27);
  rig.join(a);
  CHECK(rig.answer(repeated).generation().number() == 2);
}

TEST_CASE("group: the members vote among the protocols that all of them know") {
  group_rig rig;
  consumer a{.name = "a", .protocols = {"own", "range", "sticky", "range"}};
  consumer b{.name = "b", .protocols = {"sticky", "range"}};
  consumer c{.name = "c", .protocols = {"own", "sticky", "range"}};
  rig.stabilise({&a, &b, &c});
  CHECK(rig.stored().protocol() == "sticky");
  CHECK(rig.describe().generation().members(0).protocols(0).metadata() == "sticky topics");
  CHECK(rig.error(rig.join({.name = "d", .protocols = {"own"}})) == 23);
  CHECK(rig.error(rig.join({.name = "d", .type = "connect"})) == 23);
  CHECK(rig.error(rig.join({.name = "d", .protocols = {}, .group = "new"})) == 23);
  CHECK(rig.error(rig.join({.name = "d", .type = "", .group = "new"})) == 23);
  v1::GroupCall wrong = b.call();
  wrong.mutable_sync()->set_protocol("range");
  CHECK(rig.error(rig.send(wrong)) == 23);
  CHECK(rig.heartbeat(a) == 0);
}

TEST_CASE("static member: it returns without a rebalance, once its new id is stored") {
  group_rig rig;
  consumer a{"a"};
  consumer old{.name = "b", .instance = "pod"};
  rig.stabilise({&a, &old});
  rig.holds_log = true;
  consumer hasty{.name = "b", .instance = "pod", .needs_id = true};
  consumer back = hasty;
  const auto fenced = rig.join(hasty);
  const auto join = rig.join(back);
  CHECK(rig.error(fenced) == 82);
  CHECK(rig.stores.size() == 1);
  rig.end_store();
  CHECK(rig.waits(join));
  rig.end_store();
  CHECK(rig.joined(back, join).generation().number() == 1);
  CHECK(rig.stored().members(1).id() == back.id);
  CHECK(rig.answer(rig.sync(back)).assignment() == "b");
  CHECK(rig.heartbeat(a) == 0);
  CHECK(rig.heartbeat(old) == 82);
  CHECK(rig.check_commit(old) == 82);
  CHECK(rig.check_commit(old, true) == 82);
  CHECK(rig.error(rig.join(old)) == 82);
  CHECK(rig.error(rig.sync(old)) == 82);
}

TEST_CASE("static member: a leader that returns does not assign again") {
  group_rig rig;
  consumer old{.name = "a", .instance = "pod"};
  rig.stabilise({&old});
  consumer back{.name = "a", .instance = "pod"};
  const v1::GroupAnswer& plain = rig.answer(rig.join(back));
  CHECK(plain.generation().leader() == old.id);
  CHECK(plain.generation().members().empty());
  back.can_skip = true;
  const v1::GroupAnswer& skipping = rig.joined(back, rig.join(back));
  CHECK(skipping.skips_assignment());
  CHECK(skipping.generation().leader() == back.id);
  CHECK(skipping.generation().members_size() == 1);
}

TEST_CASE("static member: it keeps its place through a rebalance that it misses") {
  group_rig rig;
  consumer away{.name = "a", .instance = "pod", .session_ms = 100'000};
  consumer b{"b"};
  rig.stabilise({&away});
  const auto join = rig.join(b);
  rig.wait(60'000);
  const v1::Generation& led = rig.joined(b, join).generation();
  CHECK(led.leader() == b.id);
  CHECK(led.members_size() == 2);
  // The leader would assign to its old id.
  CHECK(rig.waits(rig.join({.name = "a", .instance = "pod"})));
  CHECK(rig.heartbeat(b) == 27);
}

TEST_CASE("group: several members leave in one call, each with its own result") {
  group_rig rig;
  consumer a{"a"};
  consumer b{.name = "b", .instance = "pod"};
  consumer c{"c"};
  rig.stabilise({&a, &b, &c});
  const auto& left = rig.answer(rig.leave({a,
                                           a,
                                           {.name = "b", .instance = "pod", .id = "old"},
                                           {.name = "b", .instance = "pod"},
                                           {.name = "b", .instance = "other"}}))
                         .left();
  CHECK(std::vector<int>(left.begin(), left.end()) == std::vector{0, 25, 82, 0, 25});
  CHECK(rig.heartbeat(c) == 27);
}

}  // namespace cairn::testing
