// Appends that reach a node which does not lead.

#include "proto/access.hpp"
#include "tests/unit/replica/trio.hpp"

namespace cairn::testing {

TEST_CASE("forward: a follower's append is stored by the leader and visible where it was made") {
  replica_group group(3);
  group.elect();
  replica_host& host = group.follower();
  host.it.append(7, {item_of(1), item_of(2)});
  group.deliver();
  REQUIRE(host.answer(1, 7) != nullptr);
  CHECK(host.answer(1, 7)->code == errc::none);
  CHECK(host.answer(2, 7)->offset == record_offset(1));
  CHECK(host.last_outcomes.replicas == 3);
  CHECK(host.last_outcomes.durable_on >= 2);
  CHECK(host.published == record_offset(2));
  CHECK(host.released_appends == 2);
}

TEST_CASE("forward: the leader judges an expected offset") {
  replica_group group(3);
  replica_host& leader = group.elect();
  leader.it.append(1, {item_of(1)});
  group.deliver();
  replica_host& host = group.follower();
  host.it.append(1, {conditional(1, 0), conditional(2, 1)});
  group.deliver();
  CHECK(host.code(1) == errc::expected_offset_missed);
  CHECK(host.answer(1)->offset == record_offset(1));
  CHECK(host.code(2) == errc::none);
}

TEST_CASE("forward: a link that is lost leaves the outcome unknown") {
  replica_group group(3);
  replica_host& leader = group.elect();
  replica_host& host = group.follower();
  host.it.append(1, {item_of(1)});
  host.run();
  host.forwards.clear();  // on its way when the link breaks
  host.it.link_changed(raft::node_id(group.number_of(leader)), false);
  host.run();
  CHECK(host.code(1) == errc::outcome_unknown);
}

TEST_CASE("forward: an append that was not sent is retried") {
  replica_group group(3);
  replica_host& leader = group.elect();
  replica_host& host = group.follower();
  host.it.append(1, {item_of(1)});
  host.run();
  REQUIRE(host.forwards.size() == 1);
  host.it.appends_dropped(host.forwards[0].to, host.forwards[0].appends.batch);
  host.forwards.clear();
  host.run();
  CHECK(host.forwards.empty());
  CHECK(host.answer(1) == nullptr);
  group.tick();
  CHECK(host.code(1) == errc::none);
  CHECK(leader.it.range().next == record_offset(1));
}

TEST_CASE("forward: a leader that is dead for good ends the wait") {
  replica_group group(3);
  replica_host& leader = group.elect();
  replica_host& host = group.follower();
  host.it.append(1, {item_of(1)});
  host.run();
  host.forwards.clear();                  // it has reached the leader, which says nothing more
  group.cut = {group.number_of(leader)};  // without reporting a lost link
  group.tick(60);
  CHECK(host.code(1) == errc::outcome_unknown);
}

TEST_CASE("forward: a node that does not lead refuses, and the sender tries the leader") {
  replica_group group(3);
  replica_host& old = group.elect();
  const std::uint64_t old_number = group.number_of(old);
  replica_host& host = group.follower();
  host.it.append(1, {item_of(1)});
  host.run();
  const auto to_old = std::exchange(host.forwards, {});
  REQUIRE(to_old.size() == 1);
  REQUIRE(to_old[0].to == raft::node_id(old_number));
  group.isolate(old_number);
  group.tick(60);
  CHECK(host.code(1) == errc::outcome_unknown);  // the link was lost
  // The same at a node that has never led.
  group.heal(old_number);
  group.tick(10);
  CHECK_FALSE(old.it.leads());
  old.it.receive(raft::node_id(group.number_of(host)), to_old[0].appends);
  old.run();
  REQUIRE(old.outcomes_out.size() == 1);
  CHECK(old.outcomes_out[0].outcomes.outcomes.items[0].code == errc::unavailable);
  host.it.append(1, {item_of(2)});
  group.deliver();
  CHECK(host.code(2) == errc::none);
}

TEST_CASE(
    "forward: outcomes from an earlier run, from another node, or duplicates change nothing") {
  replica_group group(3);
  replica_host& leader = group.elect();
  replica_host& host = group.follower();
  const raft::node_id leader_id(group.number_of(leader));
  host.it.append(1, {item_of(1)});
  host.run();
  const auto sent = std::exchange(host.forwards, {});
  wire::forwarded_outcomes answer{host.it.incarnation() + 1, sent[0].appends.batch, {}, leader_id};
  answer.outcomes.items.resize(1);
  answer.outcomes.items[0].code = errc::disk_full;
  host.it.receive(leader_id, answer);
  answer.incarnation = host.it.incarnation();
  host.it.receive(raft::node_id(9), answer);
  answer.outcomes.items[0].id = 5;  // no such item
  host.it.receive(leader_id, answer);
  host.run();
  CHECK(host.answer(1) == nullptr);
  answer.outcomes.items[0].id = 0;
  host.it.receive(leader_id, answer);
  host.it.receive(leader_id, answer);
  host.run();
  CHECK(host.code(1) == errc::disk_full);
}

TEST_CASE("forward: a leader limits the appends forwarded to it") {
  replica_group group(3);
  replica_host& leader = group.elect();
  const raft::node_id other(group.number_of(group.follower()));
  group.cut = {1, 2, 3};
  wire::forwarded_appends many{1, 1, {}};
  for (int i = 0; i < 3; ++i) {
    wire::forwarded_append item;
    item.payload = item_of(1, 30 * k_mib_bytes).payload;
    item.record_count = 1;
    item.remaining_ms = 1'000;
    many.items.push_back(std::move(item));
  }
  leader.it.receive(other, many);
  leader.run();
  REQUIRE(leader.outcomes_out.size() == 1);
  CHECK(leader.outcomes_out[0].outcomes.outcomes.items.size() == 1);
  CHECK(leader.outcomes_out[0].outcomes.outcomes.items[0].code == errc::overloaded);
}

namespace {

/// The ids of each node's appends rise in the order of their arrival.
struct changing_group : replica_group {
  changing_group() : replica_group(3) {}

  [[nodiscard]] raft::node_id id_of(const replica_host& host) const {
    return raft::node_id(number_of(host));
  }
  static void send(replica_host& at, request_id id, queue_key queue = 7) {
    append_item item = item_of(id);
    item.queue = queue;
    item.access_epoch = 1;
    at.it.append(1, {item});
    at.run();
  }
  /// The batch stays on its link until arrive().
  [[nodiscard]] static actors::outgoing_appends send_slowly(replica_host& at, request_id id) {
    send(at, id);
    REQUIRE(at.forwards.size() == 1);
    return std::exchange(at.forwards, {}).front();
  }
  void arrive(const replica_host& from, const actors::outgoing_appends& batch) {
    (*this)[batch.to.value()].it.receive(id_of(from), batch.appends);
    tick(2);
  }
  void transfer(replica_host& from, const replica_host& to) {
    from.it.transfer(1, id_of(to));
    deliver();
    REQUIRE(to.it.leads());
  }
  static void check_stored_in_order(const replica_host& at, request_id last) {
    for (request_id id = 1; id <= last; ++id) {
      CAPTURE(id);
      REQUIRE(at.code(id) == errc::none);
      if (id > 1) CHECK(at.answer(id - 1)->offset < at.answer(id)->offset);
    }
  }

  replica_host& old = elect();
  replica_host& next = (*this)[number_of(old) % 3 + 1];
  replica_host& third = (*this)[number_of(next) % 3 + 1];
};

}  // namespace

TEST_CASE("order: every node keeps it while leadership moves between its appends") {
  for (const bool steps_aside : {false, true}) {
    changing_group group;
    std::map<std::uint64_t, request_id> sent;
    group.before_run = [&](replica_host& host) {
      request_id& last = sent[group.number_of(host)];
      if (last == 20) return;
      changing_group::send(host, ++last);
      if (&host != &group.old || last != 5) return;
      steps_aside ? host.it.yield_leadership() : host.it.transfer(1, group.id_of(group.next));
    };
    group.tick(5);
    REQUIRE_FALSE(group.old.it.leads());
    for (std::uint64_t number = 1; number <= 3; ++number)
      changing_group::check_stored_in_order(group[number], 20);
  }
}

TEST_CASE("order: a queue waits for its appends at the old leader, and other queues do not") {
  for (const bool at_new_leader : {false, true}) {
    CAPTURE(at_new_leader);
    changing_group group;
    replica_host& host = at_new_leader ? group.next : group.third;
    const auto first = changing_group::send_slowly(host, 1);
    const auto second = changing_group::send_slowly(host, 2);
    group.transfer(group.old, group.next);
    group.old.it.close("the node is shutting down");
    changing_group::send(host, 3);
    changing_group::send(host, 100, 8);
    group.arrive(host, first);
    CHECK(host.code(100) == errc::none);
    changing_group::send(host, 4);
    group.arrive(host, second);
    changing_group::check_stored_in_order(host, 4);
    CHECK(host.it.drained());
  }
}

TEST_CASE("order: an append that the link refused stays ahead of later ones") {
  changing_group group;
  const auto batch = changing_group::send_slowly(group.third, 1);
  append_item later = item_of(2);
  later.queue = 7;
  group.third.it.append(1, {later});
  group.third.it.appends_dropped(batch.to, batch.appends.batch);
  group.tick(2);
  changing_group::check_stored_in_order(group.third, 2);
}

TEST_CASE("order: a node that leads again takes nothing that was sent to its earlier term") {
  changing_group group;
  const auto batch = changing_group::send_slowly(group.third, 1);
  group.transfer(group.old, group.next);
  changing_group::send(group.third, 2);
  group.tick(45);
  REQUIRE(group.third.code(1) == errc::outcome_unknown);
  REQUIRE(group.third.code(2) == errc::none);
  group.transfer(group.next, group.old);
  group.arrive(group.third, batch);
  CHECK(group.old.published == record_offset(1));
}

TEST_CASE("order: an append that was overtaken at a leader of an older release is refused") {
  changing_group group;
  const auto first = changing_group::send_slowly(group.third, 1);
  auto second = changing_group::send_slowly(group.third, 2);
  second.appends.term = {};  // such a leader does not know the field
  group.transfer(group.old, group.next);
  group.arrive(group.third, first);
  group.transfer(group.next, group.old);
  group.arrive(group.third, second);
  CHECK(group.third.code(1) == errc::unavailable);
  CHECK(group.third.code(2) == errc::none);
  CHECK(group.old.published == record_offset(1));
}

TEST_CASE("order: an append that waits for an earlier one is always answered") {
  changing_group group;
  replica_host& host = group.next;
  const auto batch = changing_group::send_slowly(host, 1);
  group.transfer(group.old, host);
  changing_group::send(host, 2);
  CHECK(host.it.waiting_count() == 1);
  SUBCASE("the old leader is killed") {
    group.isolate(group.number_of(group.old));
    group.deliver();
    CHECK(host.code(1) == errc::outcome_unknown);
    CHECK(host.code(2) == errc::none);
  }
  SUBCASE("its deadline passes") {
    append_item hasty = item_of(3, 10, group.now_ns / 1'000'000 + 60);
    hasty.queue = 7;
    host.it.append(1, {hasty});
    group.tick(2);
    CHECK(host.code(3) == errc::unavailable);
    group.arrive(host, batch);
    changing_group::check_stored_in_order(host, 2);
  }
  SUBCASE("its node stops") {
    host.it.abandon("the node is shutting down");
    host.run();
    CHECK(host.code(2) == errc::unavailable);
  }
  SUBCASE("a revocation is answered first") {
    v1::AccessCommand revocation;
    revocation.mutable_patch()->add_add("r, lost");
    append_item item = item_of(100);
    item.payload = write_of({.what = proto::op::access{revocation.SerializeAsString()}}).payload;
    host.it.append(1, {item});
    group.deliver();
    REQUIRE(host.code(100) == errc::none);
    group.arrive(host, batch);
    CHECK(host.code(1) == errc::unavailable);
    CHECK(host.code(2) == errc::unavailable);
  }
  CHECK(host.it.drained());
}

TEST_CASE("transfer: an append that only the new leader commits gets its receipt") {
  changing_group group;
  group.old.hold_writes = group.third.hold_writes = true;
  changing_group::send(group.old, 1);
  group.old.it.transfer(1, group.id_of(group.next));
  group.deliver();
  REQUIRE_FALSE(group.old.it.leads());
  group.old.hold_writes = group.third.hold_writes = false;
  SUBCASE("the old leader follows") {
    group.tick(2);
    CHECK(group.old.code(1) == errc::none);
  }
  SUBCASE("unless the old leader is cut off") {
    group.isolate(group.number_of(group.old));
    group.tick(45);
    CHECK(group.old.code(1) == errc::outcome_unknown);
  }
  CHECK(group.old.it.drained());
}

TEST_CASE("transfer: a backlog goes to the new leader, however long it has waited") {
  changing_group group;
  group.old.hold_writes = true;
  changing_group::send(group.old, 1);
  changing_group::send(group.old, 2);
  changing_group::send(group.third, 1);
  group.deliver();
  group.now_ns += 3'000'000'000;
  group.tick();
  group.third.hold_writes = true;  // no vote is stored, so the next tick finds no leader
  group.old.it.transfer(1, group.id_of(group.next));
  group.tick(2);
  REQUIRE(group.old.it.core().leader() == raft::k_nobody);
  group.old.hold_writes = group.third.hold_writes = false;
  group.tick(2);
  changing_group::check_stored_in_order(group.old, 2);
  changing_group::check_stored_in_order(group.third, 1);
}

TEST_CASE("transfer: a slow old leader has more than an election timeout to answer") {
  changing_group group;
  const auto of_next = changing_group::send_slowly(group.next, 1);
  const auto of_third = changing_group::send_slowly(group.third, 1);
  group.transfer(group.old, group.next);
  group.tick(20);
  group.arrive(group.next, of_next);
  group.arrive(group.third, of_third);
  CHECK(group.next.code(1) == errc::none);
  CHECK(group.third.code(1) == errc::none);
}

}  // namespace cairn::testing
