// Stores, tenures and limits. The numbers are Kafka's error codes.
#include "tests/unit/groups/group_rig.hpp"

namespace cairn::testing {

TEST_CASE("coordinator: an empty group is stored, dropped, and read again when it is needed") {
  group_rig rig;
  consumer a{"a"};
  CHECK(rig.describe().state() == v1::GROUP_DEAD);
  rig.stabilise({&a});
  v1::GroupCall list;
  list.mutable_list();
  CHECK(rig.answer(rig.send(list)).groups(0).protocol_type() == "consumer");
  rig.holds_log = true;
  const auto leave = rig.leave({a});
  CHECK(rig.waits(leave));
  rig.end_store();
  rig.holds_log = false;
  CHECK(rig.answer(leave).left(0) == 0);
  CHECK(rig.stored().members().empty());
  CHECK(rig.describe().state() == v1::GROUP_EMPTY);
  CHECK(rig.describe().generation().protocol_type() == "consumer");
  CHECK(rig.answer(rig.send(list)).groups().empty());
  CHECK(rig.check_commit({"x"}) == 0);
  CHECK(rig.check_commit(a) == 25);
  CHECK(rig.core.group_count() == 0);
  CHECK_FALSE(rig.core.next_deadline_ms());

  consumer b{.name = "b", .type = "connect"};
  rig.stabilise({&b});
  CHECK(b.generation == 3);
  rig.leave({b});
  v1::KafkaCommand remove;
  remove.mutable_remove_group()->set_group("g");
  CHECK(rig.apply(remove) == 0);
  CHECK(rig.describe().state() == v1::GROUP_DEAD);
}

TEST_CASE("coordinator: after a failed store the group rebalances, and the store cannot win") {
  group_rig rig;
  consumer a{"a"};
  rig.join_all({&a});
  rig.holds_log = true;
  const auto sync = rig.sync(a, {&a});
  const append_item late = rig.end_store(errc::outcome_unknown);
  CHECK(rig.error(sync) == 15);
  rig.holds_log = false;
  rig.stabilise({&a});
  rig.apply(late);
  CHECK(rig.stored().number() == 2);
}

TEST_CASE("coordinator: a late store cannot bring back the former id of a static member") {
  group_rig rig;
  consumer a{.name = "a", .instance = "pod"};
  rig.stabilise({&a});
  rig.holds_log = true;
  rig.join({.name = "a", .instance = "pod"});
  const auto join = rig.join({.name = "a", .instance = "pod"});
  const append_item late = rig.end_store(errc::outcome_unknown);
  rig.holds_log = false;
  rig.joined(a, join);
  rig.sync(a, {&a});
  rig.apply(late);
  CHECK(rig.stored().members(0).id() == a.id);
}

TEST_CASE("coordinator: the store of an earlier generation does not answer the syncs of a later") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  rig.join_all({&a});
  rig.holds_log = true;
  const auto first = rig.sync(a, {&a});
  rig.join_all({&b, &a});
  CHECK(rig.error(first) == 27);
  const auto second = rig.sync(a, {&a, &b});
  SUBCASE("stored") {
    rig.end_store();
  }
  SUBCASE("failed") {
    rig.end_store(errc::disk_full);
  }
  CHECK(rig.waits(second));
  rig.end_store();
  CHECK(rig.error(second) == 0);
  CHECK(rig.stored().members_size() == 2);
}

TEST_CASE("coordinator: it stores an empty group until this node's state shows it") {
  group_rig rig;
  consumer a{"a"};
  rig.stabilise({&a});
  rig.holds_log = true;
  const auto leave = rig.leave({a});
  SUBCASE("the store fails") {
    rig.end_store(errc::disk_full);
    CHECK(rig.error(leave) == 15);
  }
  SUBCASE("a follower has not applied it yet") {
    rig.core.store_ended({.id = rig.stores.at(0).id});
    rig.stores.clear();
  }
  CHECK(rig.heartbeat(a) == 25);
  rig.wait(500);
  rig.end_store();
  CHECK(rig.stored().members().empty());
  CHECK(rig.core.group_count() == 0);
}

TEST_CASE("coordinator: an empty group is stored above a generation that another has stored") {
  group_rig rig;
  consumer a{"a"};
  rig.stabilise({&a});
  v1::KafkaCommand other;
  other.mutable_store()->set_group("g");
  *other.mutable_store()->mutable_generation() = rig.stored();
  other.mutable_store()->mutable_generation()->set_number(40);
  CHECK(rig.apply(other) == 0);
  CHECK(rig.answer(rig.leave({a})).error() == v1::GROUP_UNAVAILABLE);
  rig.wait(500);
  CHECK(rig.stored().number() == 41);
  CHECK(rig.stored().members().empty());
}

TEST_CASE("coordinator: it goes on above a generation that another has stored") {
  group_rig rig;
  consumer a{"a"};
  rig.join_all({&a});
  v1::KafkaCommand other;
  other.mutable_store()->set_group("g");
  other.mutable_store()->mutable_generation()->set_number(40);
  CHECK(rig.apply(other) == 0);
  CHECK(rig.error(rig.sync(a, {&a})) == 27);
  rig.stabilise({&a});
  CHECK(rig.stored().number() == 41);
}

TEST_CASE("coordinator: a stable group notices the late store of an earlier tenure") {
  group_rig rig;
  consumer a{"a"};
  rig.stabilise({&a});
  rig.holds_log = true;
  rig.wait(10'001);
  rig.core.set_seat(groups::seat::nobody, rig.term, 7);
  const append_item emptied = rig.end_store(errc::unavailable);
  rig.holds_log = false;
  rig.core.set_seat(groups::seat::self, rig.term, 8);
  REQUIRE(rig.heartbeat(a) == 0);
  rig.apply(emptied);
  REQUIRE(rig.stored().members().empty());
  CHECK(rig.heartbeat(a) == v1::GROUP_ILLEGAL_GENERATION);
  rig.stabilise({&a});
  CHECK(rig.stored().number() == 3);
  CHECK(rig.stored().members_size() == 1);
}

TEST_CASE("coordinator: first offsets that no member has committed cause one rebalance") {
  group_rig rig;
  consumer a{"a"};
  rig.stabilise({&a});
  const auto store_offset = [&] {
    v1::KafkaCommand c;
    c.mutable_commit()->set_group("g");
    c.mutable_commit()->set_member(a.id);
    c.mutable_commit()->set_generation(a.generation);
    c.mutable_commit()->add_offsets()->set_stream("default");
    REQUIRE(rig.apply(c) == 0);
    REQUIRE(rig.state.groups().find("g")->cursors.size() == 1);
  };
  SUBCASE("they come past the coordinator, as from a restore") {
    CHECK(rig.check_commit({.name = "old", .id = "of the lost cluster", .generation = 7}) == 25);
    store_offset();
    CHECK(rig.heartbeat(a) == v1::GROUP_REBALANCING);
    rig.stabilise({&a});
  }
  SUBCASE("a member's commit causes none") {
    CHECK(rig.check_commit(a) == 0);
    store_offset();
  }
  CHECK(rig.heartbeat(a) == 0);
  rig.new_term();
  CHECK(rig.heartbeat(a) == 0);
}

TEST_CASE("coordinator: two in one term cannot store different generations with one number") {
  group_rig rig;
  consumer a{"a"};
  rig.join_all({&a});
  v1::KafkaCommand other;
  other.mutable_store()->set_group("g");
  other.mutable_store()->mutable_generation()->set_number(1);
  other.mutable_store()->mutable_generation()->add_members()->set_id("b");
  CHECK(rig.apply(other) == 0);
  CHECK(rig.error(rig.sync(a, {&a})) == 27);
  CHECK(rig.stored().members(0).id() == "b");
  rig.stabilise({&a});
  CHECK(a.generation == 2);
}

TEST_CASE("coordinator: a generation that was never stored may commit only in its own term") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  rig.stabilise({&a});
  for (int i = 0; i < 2; ++i) {
    a.metadata += "s";
    rig.join_all({&a});
  }
  rig.join(b);
  v1::GroupCall check = a.call();
  check.mutable_check_commit();
  v1::KafkaCommand c;
  c.mutable_commit()->set_group("g");
  c.mutable_commit()->set_member(a.id);
  c.mutable_commit()->set_generation(a.generation);
  c.mutable_commit()->set_term(rig.answer(rig.send(check)).term());
  CHECK(rig.apply(c) == 0);
  rig.new_term();
  rig.leave({a});
  CHECK(rig.stored().number() < a.generation);
  CHECK(rig.apply(c) == 22);
}

TEST_CASE("coordinator: a late commit fails if the next coordinator reuses its generation") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  bool keeps_term = false;
  rig.stabilise({&a});
  SUBCASE("the next one has a new term") {}
  SUBCASE("the next one has the same term") {
    keeps_term = true;
  }
  SUBCASE("the first one has only read the member from the state") {
    rig.new_term();
  }
  a.metadata += "s";
  rig.join_all({&a});
  REQUIRE(a.generation == 2);
  const v1::KafkaCommand late = rig.checked_commit(a);
  CHECK(rig.apply(late) == 0);

  rig.core.set_seat(groups::seat::other, rig.term, 0);
  if (!keeps_term) rig.term = term_id(rig.term.value() + 1);
  rig.core.set_seat(groups::seat::self, rig.term, 100);
  rig.run();
  rig.stabilise({&b, &a});
  REQUIRE(rig.stored().number() == 2);
  CHECK(rig.apply(late) == 22);
  CHECK(rig.apply(rig.checked_commit(a)) == 0);
}

TEST_CASE("coordinator: a commit in a rebalance is fenced by the last stored generation") {
  group_rig rig;
  consumer a{"a"};
  consumer b{"b"};
  rig.stabilise({&a});
  rig.join_all({&b, &a});
  CHECK(rig.checked_commit(a).commit().generation() == 1);
  CHECK(rig.apply(rig.checked_commit(b)) == 0);  // it is not in generation 1, and owns nothing

  // The store ends when the next rebalance has already begun.
  rig.holds_log = true;
  rig.sync(a, {&a, &b});
  rig.join({"c"});
  rig.end_store();
  CHECK(rig.checked_commit(a).commit().generation() == 2);
  CHECK(rig.apply(rig.checked_commit(a)) == 0);
}

TEST_CASE("coordinator: a failover causes no rebalance, and dead members still time out") {
  group_rig rig;
  consumer a{"a"};
  consumer b{.name = "b", .instance = "pod"};
  consumer dead{.name = "dead", .group = "h"};
  rig.stabilise({&a, &b});
  rig.stabilise({&dead});
  rig.wait(9000);
  rig.new_term();
  rig.wait(9000);
  CHECK(rig.heartbeat(a) == 0);
  CHECK(rig.answer(rig.sync(b)).assignment() == "b");
  CHECK(rig.stored("h").members_size() == 1);
  rig.wait(1000);
  CHECK(rig.stored("h").members().empty());
  CHECK(rig.answer(rig.join({.name = "b", .instance = "pod"})).member() != b.id);
  CHECK(rig.heartbeat(a) == 0);
}

TEST_CASE("coordinator: waiting calls are sent away when the tenure ends") {
  group_rig rig;
  consumer a{"a"};
  consumer last{.name = "last", .group = "h"};
  rig.join_all({&a});
  rig.stabilise({&last});
  rig.holds_log = true;
  const std::array calls{rig.sync(a, {&a}), rig.leave({last}),
                         rig.join({.name = "b", .group = "i"})};
  rig.new_term(groups::seat::other);
  for (const auto call : calls)
    CHECK(rig.error(call) == 16);
  rig.end_store();
  CHECK(rig.state.groups().find("g") == nullptr);
  CHECK(rig.heartbeat(a) == 16);
  CHECK_FALSE(rig.core.next_deadline_ms());
  CHECK_FALSE(rig.barrier);
  rig.new_term(groups::seat::nobody);
  CHECK(rig.heartbeat(a) == 15);
}

TEST_CASE("coordinator: calls wait for the barrier of their own tenure") {
  group_rig rig({.held_calls_max = 1});
  consumer a{"a"};
  rig.stabilise({&a});
  rig.holds_log = true;
  rig.new_term();
  const std::uint64_t earlier = rig.barrier.value();
  rig.new_term();
  auto sync = rig.sync(a);
  CHECK(rig.heartbeat(a) == 15);
  rig.core.barrier_ended(earlier, true);
  rig.run();
  CHECK(rig.waits(sync));
  rig.core.barrier_ended(std::exchange(rig.barrier, {}).value(), false);
  rig.wait(500);
  CHECK(rig.error(sync) == 15);
  sync = rig.sync(a);
  rig.holds_log = false;
  rig.run();
  CHECK(rig.answer(sync).assignment() == "a");
}

TEST_CASE("coordinator: it refuses bad ids and timeouts, and keeps nothing of them") {
  group_rig rig;
  CHECK(rig.error(rig.join({.name = "a", .session_ms = 999})) == 26);
  CHECK(rig.error(rig.join({.name = "a", .session_ms = 1'800'001})) == 26);
  CHECK(rig.error(rig.join({.name = "a", .group = ""})) == 24);
  CHECK(rig.error(rig.join({.name = "a", .group = std::string(501, 'x')})) == 24);
  CHECK(rig.error(rig.join({.name = "a", .id = "invented"})) == 25);
  CHECK(rig.core.bytes() == 0);
  consumer odd{.name = std::string(30'000, '\xc3'), .session_ms = 1000, .rebalance_ms = -1};
  rig.stabilise({&odd});
  CHECK(odd.id.size() < 200);
  CHECK(odd.id.find('\xc3') == std::string::npos);
  CHECK(rig.stored().members(0).rebalance_timeout_ms() == 1000);
}

TEST_CASE("coordinator: a group has limits for its members, pending ids and bytes") {
  group_rig rig({.members_max = 2, .group_bytes_max = 10'000});
  consumer a{"a"};
  rig.stabilise({&a});
  CHECK(rig.error(rig.join({.name = "b", .metadata = std::string(9000, 'x')})) == 81);
  CHECK(rig.error(rig.join({.name = "b", .needs_id = true})) == 79);
  CHECK(rig.error(rig.join({.name = "c", .needs_id = true})) == 81);
  CHECK(rig.error(rig.join({"c"})) == 81);
  consumer grown = a;
  grown.metadata.resize(9000);
  CHECK(rig.error(rig.join(grown)) == 81);
  CHECK(rig.heartbeat(a) == 0);
  const auto join = rig.join(a);
  rig.wait(10'000);
  rig.joined(a, join);
  a.name.resize(9000);  // its assignment
  CHECK(rig.error(rig.sync(a, {&a})) == 81);
  CHECK(rig.stored().number() == 1);
}

TEST_CASE("coordinator: rows and answers keep no memory of what they leave out") {
  constexpr std::size_t k_large = 100'000;
  group_rig rig;
  consumer a{.name = "a", .protocols = {"range", "other"}, .metadata = std::string(k_large, 'x')};
  rig.join_all({&a});
  CHECK(rig.describe().SpaceUsedLong() < k_large);
  rig.sync(a, {&a});
  CHECK(rig.describe().SpaceUsedLong() < 2 * k_large);
  const auto* const stored = rig.state.groups().find("g");
  REQUIRE(stored != nullptr);
  CHECK(stored->row.SpaceUsedLong() > 2 * k_large);
  rig.leave({a});
  CHECK(stored->row.SpaceUsedLong() < 1000);
  actors::state_tables other(actors::identity_limits{});
  actors::group_table& table = other.groups;
  const auto& group = table.use("g", k_no_subject, 0, 0);
  table.set_commit(group, 1, 1, std::string(4000, 'x'));
  table.set_commit(group, 1, 1, "x");
  CHECK(table.commit_of(1)->SpaceUsedLong() < 1000);
}

TEST_CASE("coordinator: answers that are given at once stay near its budget") {
  group_rig rig({.bytes_max = 100'000});
  consumer a{.name = "a", .type = std::string(10'000, 'x')};
  SUBCASE("to joins") {
    for (int i = 0; i < 50; ++i)
      rig.join(a);
    rig.wait(1000);
  }
  SUBCASE("to calls that have waited for the barrier") {
    rig.stabilise({&a});
    rig.answers.clear();
    rig.holds_log = true;
    rig.new_term();
    for (int i = 0; i < 50; ++i)
      rig.sync(a);
    rig.holds_log = false;
    rig.run();
  }
  std::size_t bytes = 0;
  for (const auto& known : rig.answers)
    bytes += known.second.ByteSizeLong();
  CHECK(rig.answers.size() == 50);
  CHECK(bytes > 50'000);
  CHECK(bytes < 120'000);
}

TEST_CASE("coordinator: one subject cannot take the memory of all") {
  group_rig rig({.bytes_max = 100'000});
  const auto fill = [&rig](subject_id who) {
    int groups = 0;
    while (rig.waits(
        rig.join({.name = "a", .group = fmt::format("{}", rig.last_call), .subject = who})))
      ++groups;
    CHECK(rig.error(rig.last_call) == 81);
    return groups;
  };
  CHECK(fill(1) > 20);
  CHECK(fill(2) > 0);
  fill(k_no_subject);
  CHECK(rig.core.bytes() <= 100'000);
  rig.wait(20'000);
  CHECK(rig.core.bytes() == 0);
}

}  // namespace cairn::testing
