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

/// Clients of a disk that stores 20 appends a second, in steps of a millisecond.
struct crowded_disk {
  static constexpr std::uint64_t k_ms = 1'000'000;
  static constexpr std::uint64_t k_bytes = 500'000;
  static constexpr std::uint64_t k_never = UINT64_MAX;

  struct client {
    std::uint64_t sends_ms = 0;
    std::uint64_t timeout_ms = k_never;
    std::uint64_t killed_ms = k_never;
    bool repeats = true;
  };
  struct append {
    client from;
    bool is_awaited = true;
  };

  void add(std::size_t count, const client& each) { idle.insert(idle.end(), count, each); }
  void run_to(std::uint64_t end_ms) {
    for (; now_ms < end_ms; ++now_ms) {
      for (append& one : queue) {
        const std::uint64_t waited_ms = now_ms - one.from.sends_ms;
        if (!one.is_awaited || (waited_ms < one.from.timeout_ms && now_ms < one.from.killed_ms))
          continue;
        one.is_awaited = false;
        guard.gave_up(k_no_subject, k_bytes, waited_ms * k_ms, now_ms * k_ms);
        ++given_up;
        send_again(one.from, 1);
      }
      if (now_ms % 50 == 0 && !queue.empty()) {
        guard.answered(k_no_subject, k_bytes, true, now_ms * k_ms);
        if (queue.front().is_awaited) send_again(queue.front().from, 1);
        queue.erase(queue.begin());
      }
      for (const client& one : std::exchange(idle, {}))
        send_if_due(one);
    }
  }
  void send_if_due(const client& one) {
    if (now_ms >= one.killed_ms) return;
    if (now_ms < one.sends_ms) return idle.push_back(one);
    if (guard.refuses(k_no_subject, k_bytes, now_ms * k_ms)) {
      first_refusal_ms = std::min(first_refusal_ms, now_ms);
      return send_again(one, 100);
    }
    guard.admitted(k_no_subject, k_bytes, now_ms * k_ms);
    queue.push_back({one});
  }
  void send_again(client one, std::uint64_t after_ms) {
    one.sends_ms = now_ms + after_ms;
    if (one.repeats) idle.push_back(one);
  }

  actors::overload_guard guard{500 * k_ms};
  std::vector<client> idle;
  std::vector<append> queue;
  std::uint64_t now_ms = 0;
  std::uint64_t given_up = 0;
  std::uint64_t first_refusal_ms = k_never;
};

TEST_CASE("overload: patient writers are not refused because a loader was killed") {
  for (const std::size_t connections : {16U, 56U}) {
    for (const std::uint64_t killed_ms : {600U, 1000U, 4000U}) {
      for (const std::uint64_t patient_ms : {std::uint64_t{0}, killed_ms, killed_ms + 3000}) {
        INFO(connections, " are killed at ", killed_ms, ", others start at ", patient_ms);
        crowded_disk disk;
        disk.add(connections, {.killed_ms = killed_ms});
        disk.add(16, {.sends_ms = patient_ms});
        disk.run_to(10'000);
        CHECK(disk.given_up == connections);
        CHECK(disk.first_refusal_ms == crowded_disk::k_never);
      }
    }
  }
}

TEST_CASE("overload: two kills, or the kill of a loader with one batch, refuse nobody") {
  crowded_disk disk;
  SUBCASE("two kills") {
    disk.add(20, {.killed_ms = 3000});
    disk.add(20, {.killed_ms = 4000});
  }
  SUBCASE("one batch") {
    disk.add(56, {.sends_ms = 2000, .killed_ms = 3000, .repeats = false});
  }
  disk.add(16, {.sends_ms = 3000});
  disk.run_to(10'000);
  CHECK(disk.given_up > 30);
  CHECK(disk.first_refusal_ms == crowded_disk::k_never);
}

TEST_CASE("overload: clients that time out are refused early, and then none times out") {
  crowded_disk disk;
  std::uint64_t due_ms = 0;
  const auto arrive_at_twice_the_rate = [&](std::uint64_t timeouts_differ_ms) {
    for (std::uint64_t i = 0; i < 800; ++i)
      disk.add(
          1,
          {.sends_ms = 25 * i, .timeout_ms = 2000 + i % 5 * timeouts_differ_ms, .repeats = false});
  };
  SUBCASE("with one timeout") {
    arrive_at_twice_the_rate(0);
    due_ms = 4200;  // by then, an eighth of the queue has timed out
  }
  SUBCASE("with different timeouts") {
    arrive_at_twice_the_rate(200);
    due_ms = 4850;  // likewise
  }
  SUBCASE("loops that start together") {
    disk.add(80, {.timeout_ms = 2000});
    due_ms = 2001;  // the first retry
  }
  disk.run_to(10'000);
  CHECK(disk.first_refusal_ms <= due_ms);
  const std::uint64_t given_up = disk.given_up;
  disk.run_to(20'000);
  CHECK(disk.given_up == given_up);
}

TEST_CASE("overload: appends that reach their deadline together do not look like a kill") {
  crowded_disk disk;
  disk.add(140, {.repeats = false});
  disk.run_to(2000);
  const std::uint64_t now_ns = 2000 * crowded_disk::k_ms;
  for (int i = 0; i < 60; ++i) {
    disk.guard.gave_up(k_no_subject, crowded_disk::k_bytes, now_ns, now_ns);
    disk.guard.answered(k_no_subject, crowded_disk::k_bytes, false, now_ns);
  }
  CHECK(disk.guard.refuses(k_no_subject, crowded_disk::k_bytes, now_ns));
}

TEST_CASE("overload: a lone client is refused as soon as it retries a key that timed out") {
  overloaded s(7);
  for (std::uint64_t key = 1; key <= 20; ++key)
    s.guard.gave_up(s.who, overloaded::k_bytes, s.now_ns, s.now_ns, key);
  CHECK_FALSE(s.refuses());
  CHECK_FALSE(s.guard.refuses(s.who, overloaded::k_bytes, s.now_ns, 21));
  CHECK(s.guard.refuses(s.who, overloaded::k_bytes, s.now_ns, 20));
  CHECK(s.refuses());
}

TEST_CASE("overload: a client whose whole batch times out for the second time is refused") {
  crowded_disk disk;
  for (const std::uint64_t at_ms : {0U, 3001U, 6002U})
    disk.add(80, {.sends_ms = at_ms, .timeout_ms = 3000, .repeats = false});
  disk.run_to(7000);
  CHECK(disk.first_refusal_ms <= 6002);
}

}  // namespace cairn::testing::turns_test
