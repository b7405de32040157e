// Who is served first when more appends wait than fit into one write.
#include "actors/requests/overload_guard.hpp"
#include "proto/access.hpp"
#include "tests/unit/replica/trio.hpp"

#include <random>

namespace cairn::testing::turns_test {

constexpr std::size_t k_large = 300 * k_kib_bytes;

/// Each write of the leader takes 100 ms.
struct busy_leader : replica_group {
  busy_leader() : replica_group(3) { leader.hold_writes = true; }

  request_id send(queue_key queue, std::size_t bytes, replica_host* through = nullptr) {
    append_item item = item_of(++last, bytes, 1'000'000);
    item.queue = queue;
    (through != nullptr ? *through : leader).it.append(1, {item});
    return last;
  }
  void write() {
    deliver();
    tick(2);
    if (leader.writing) leader.finish_write();
    deliver();
  }
  void drain() {
    for (write(); leader.writing;)
      write();
  }
  [[nodiscard]] record_offset place_of(request_id id) const {
    REQUIRE(leader.code(id) == errc::none);
    return leader.answer(id)->position;
  }

  replica_host& leader = elect();
  request_id last = 0;
};

TEST_CASE("turns: a small append goes ahead of a backlog, also through a follower") {
  busy_leader group;
  replica_host& other = group.follower();
  for (replica_host* const through : {&group.leader, &other}) {
    for (int i = 0; i < 30; ++i)
      group.send(1, k_large, through);
    group.deliver();
    const request_id small = group.send(2, 100, through);
    group.write();
    group.write();
    group.tick();
    CHECK(through->code(small) == errc::none);
    CHECK(through->answer(small - 1) == nullptr);
    group.drain();
  }
}

TEST_CASE("turns: a small append goes ahead of many queues that came at the same time") {
  busy_leader group;
  for (queue_key queue = 1; queue <= 16; ++queue)
    group.send(queue, k_large);
  group.deliver();
  const request_id small = group.send(17, 100);
  group.drain();
  CHECK(group.place_of(small) < group.place_of(6));
}

TEST_CASE("turns: queues with a backlog get equal shares, however long it is") {
  busy_leader group;
  for (int i = 0; i < 64; ++i)
    group.send(1, k_large);
  for (int i = 0; i < 8; ++i)
    group.send(2, k_large);
  group.drain();
  CHECK(group.place_of(72) < group.place_of(10));
}

TEST_CASE("turns: a queue keeps its order, whatever its sizes and whenever they arrive") {
  busy_leader group;
  std::mt19937 random(1);  // NOLINT(cert-msc*): it must repeat
  std::map<queue_key, std::vector<request_id>> sent;
  for (int i = 0; i < 400; ++i) {
    const queue_key queue = random() % 4;
    sent[queue].push_back(group.send(queue, random() % 3 == 0 ? k_large : 1 + random() % 1000));
    if (random() % 20 == 0) group.write();
  }
  group.drain();
  for (const auto& [queue, ids] : sent)
    CHECK(std::ranges::is_sorted(ids, {}, [&](request_id id) { return group.place_of(id); }));
}

TEST_CASE("turns: small appends that never end do not keep a large one out") {
  busy_leader group;
  const request_id large = group.send(1, 4 * k_mib_bytes);
  for (int i = 0; i < 3; ++i) {
    group.send(2, 100);
    group.write();
  }
  CHECK(group.leader.code(large) == errc::none);
}

TEST_CASE("turns: a large append that waits long goes ahead of ever smaller ones") {
  actors::turn_table turns(10);
  actors::turn large = turns.next_turn(1, 4 * k_mib_bytes);
  for (int tick = 1; tick <= 80; ++tick) {
    turns.begin_review(0);
    turns.review(1, 4 * k_mib_bytes, large);
    CHECK((large.place < turns.next_turn(2, 64 * k_kib_bytes).place) == (tick >= 70));
  }
  CHECK(large.place > turns.next_turn(3, 100).place);
}

TEST_CASE("turns: a revocation does not overtake the appends before it") {
  busy_leader group;
  for (int i = 0; i < 20; ++i)
    group.send(1, k_large);
  v1::AccessCommand revocation;
  revocation.mutable_patch()->add_add("r, lost");
  append_item item = item_of(100);
  item.payload = write_of({.what = proto::op::access{revocation.SerializeAsString()}}).payload;
  item.queue = 2;
  group.leader.it.append(1, {item});
  const request_id later = group.send(3, k_large);
  group.drain();
  REQUIRE(group.leader.code(100) == errc::none);
  CHECK(group.leader.answer(100)->index == group.leader.answer(20)->index.next());
  CHECK(group.leader.answer(100)->index < group.leader.answer(later)->index);
}

TEST_CASE("turns: a new token takes nothing away, so it waits for no backlog") {
  busy_leader group;
  for (int i = 0; i < 20; ++i)
    group.send(1, k_large);
  v1::AccessCommand issue;
  issue.mutable_issue();
  append_item item = item_of(100);
  item.payload = write_of({.what = proto::op::access{issue.SerializeAsString()}}).payload;
  item.queue = 2;
  group.leader.it.append(1, {item});
  group.write();
  group.write();
  CHECK(group.leader.answer(100) != nullptr);
  CHECK(group.leader.answer(20) == nullptr);
}

TEST_CASE("turns: a queue does not pay for appends that were never served") {
  actors::turn_table turns(10);
  for (int i = 0; i < 100; ++i)
    static_cast<void>(turns.next_turn(1, k_large));
  turns.begin_review(0);
  CHECK(turns.next_turn(1, k_large).place == turns.next_turn(2, k_large).place);
}

TEST_CASE("turns: only a light queue beside a heavy one is contention, and only for a while") {
  actors::turn_table turns(10);
  const auto write = [&turns](queue_key key, std::uint64_t bytes) {
    turns.arrived(key, bytes);
    turns.answered(key, bytes, 1);
  };
  write(1, k_large);
  write(2, k_large / 2);
  write(k_shared_queue, 100);
  CHECK_FALSE(turns.is_contended(2));
  write(3, 100);
  CHECK(turns.is_contended(2));
  CHECK_FALSE(turns.is_contended(10'000'000'000));
}

/// A subject that gets 4 MB/s, and has 8 MB waiting.
struct overloaded {
  static constexpr std::uint64_t k_ms = 1'000'000;
  static constexpr std::uint64_t k_bytes = 400'000;

  explicit overloaded(subject_id subject) : who(subject) {
    for (int i = 0; i < 60; ++i)
      guard.admitted(who, k_bytes, now_ns);
    store(40);
  }
  void store(int count) {
    while (count-- > 0)
      guard.answered(who, k_bytes, true, now_ns += 100 * k_ms);
  }
  void give_up(int count, std::uint64_t waited_ms = 2000) {
    while (count-- > 0)
      guard.gave_up(who, k_bytes, waited_ms * k_ms, now_ns);
  }
  bool refuses(std::uint64_t bytes = k_bytes) { return guard.refuses(who, bytes, now_ns); }

  subject_id who;
  actors::overload_guard guard{500 * k_ms};
  std::uint64_t now_ns = 0;
};

TEST_CASE("overload: a queue is refused only after several have given up, until it is short") {
  overloaded s(7);
  CHECK_FALSE(s.refuses());
  s.give_up(10, 10);  // they have only closed their side
  s.give_up(2);
  CHECK_FALSE(s.refuses());
  s.give_up(1);
  CHECK(s.refuses());
  CHECK_FALSE(s.guard.refuses(8, s.k_bytes, s.now_ns));
  s.store(14);
  CHECK(s.refuses());
  s.store(2);
  CHECK_FALSE(s.refuses());
}

TEST_CASE("overload: a burst after a quiet time is not refused") {
  overloaded s(7);
  s.give_up(3);
  s.store(20);
  for (int i = 0; i < 20; ++i) {
    CHECK_FALSE(s.refuses());
    s.guard.admitted(s.who, s.k_bytes, s.now_ns);
  }
}

TEST_CASE("overload: neither a small writer without a subject nor an outage is refused") {
  overloaded s(k_no_subject);
  s.give_up(3);
  CHECK(s.refuses());
  CHECK_FALSE(s.refuses(100));
  s.now_ns += 5000 * s.k_ms;
  CHECK_FALSE(s.refuses());
}

}  // namespace cairn::testing::turns_test
