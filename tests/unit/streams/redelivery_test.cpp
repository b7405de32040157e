// The rules for suspects, delays, seeks and redrives.
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing::redelivery_test {

using v1::Ack;
constexpr auto k_ordered = v1::SubscriptionSettings::STREAM;
constexpr auto k_unordered = v1::SubscriptionSettings::NONE;

struct queue_state : subscribed_state {
  explicit queue_state(v1::SubscriptionSettings::Order order, std::uint64_t attempts = 1,
                       std::uint32_t version = proto::k_cluster_version_redelivery)
      : subscribed_state(to_prefix_s(order)) {
    apply({plain.applied().entry.index.next(), term, raft::entry_kind::control, 0, 0,
           plain.applied().next_position, now_ms,
           actors::encode_control({.begin = {}, .rules = version})});
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_change()->mutable_settings()->set_max_attempts(attempts);
    run(c);
  }

  std::vector<v1::Grant> pull(const std::string& worker, std::uint32_t count = 8,
                              std::uint32_t records = 1) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_lease()->set_leases(count);
    c.mutable_lease()->set_records(records);
    c.mutable_lease()->set_worker(worker);
    const v1::ConsumerAnswer answer = run(c);
    return {answer.leases().begin(), answer.leases().end()};
  }

  /// A worker that pulls until it has no room, and dies whenever it has the first record of s/0.
  void work_beside_poison(const std::string& worker, std::uint32_t records) {
    for (int n = 0; n < 12; ++n)
      add(fmt::format("s/{}", n), n == 0 ? 1 : 2);
    for (int round = 0; round < 80; ++round) {
      std::vector<v1::Grant> held;
      for (int slot = 0; slot < 2; ++slot, now_ms += 10)
        std::ranges::copy(pull(worker, 4, records), std::back_inserter(held));
      if (held.empty()) return;
      if (std::ranges::count(held, "s/0", &v1::Grant::stream) > 0) {
        pass_ms(29'985);
        pass_ms(15);
        continue;
      }
      for (const v1::Grant& one : held)
        ack(ack_of(one, Ack::DONE));
    }
  }

  /// Stores a letter for each offset of "s". Returns the command that a node would find.
  v1::ConsumerCommand letters_for(const std::vector<std::uint64_t>& offsets) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_change()->mutable_settings()->set_dead_letter("dead");
    run(c);
    for (const std::uint64_t offset : offsets) {
      auto& letter = *c.mutable_redrive()->add_letters();
      letter.set_offset((*this)(records_for("dead", 1)).offset.value());
      letter.mutable_original()->set_stream_id(plain.find("s")->id);
      letter.mutable_original()->set_offset(offset);
    }
    c.mutable_redrive()->set_stream_id(plain.find("dead")->id);
    c.mutable_redrive()->set_to(plain.find("dead")->next_offset);
    return c;
  }
};

TEST_CASE("suspects: only the record that kills its worker is given up") {
  for (const auto order : {k_ordered, k_unordered}) {
    for (const auto& [attempts, records] : {std::pair(1U, 1U), {1U, 2U}, {2U, 1U}, {5U, 2U}}) {
      queue_state s(order, attempts);
      s.work_beside_poison("w", records);
      CHECK(s.about().parked() == 1);
      CHECK(s.about().done() == 22);
    }
    queue_state nameless(order, 3);
    nameless.work_beside_poison("", 1);
    CHECK(nameless.about().done() == 22);
  }
}

TEST_CASE("suspects: cluster version 7 has none, as its programs do") {
  queue_state s(k_unordered, 1, proto::k_cluster_version_settings);
  s.work_beside_poison("w", 1);
  CHECK(s.about().parked() == 8);
}

TEST_CASE("suspects: they wait for a free worker, but not for a job that never ends") {
  queue_state s(k_unordered);
  s.add("s", 5);
  Ack endless = ack_of(s.pull("busy", 1).at(0), Ack::EXTEND);
  endless.set_lease_ms(proto::k_lease_ms_max);
  s.ack(endless);
  s.pull("dies", 2);
  s.pass_ms(30'000);
  CHECK(s.pull("busy").empty());
  CHECK(shown(s.pull("free")) == "s 1+1 #2");
  CHECK(s.pull("free").empty());
  s.pass_ms(actors::subscription::k_suspect_wait_ms, false);
  CHECK(shown(s.pull("busy")) == "s 2+1 #2");
  CHECK(shown(s.pull("third")) == "s 3+1 #1, s 4+1 #1");
}

TEST_CASE("delay: it uses no attempt of any record, and the leader sets an alarm for its end") {
  for (const auto order : {k_ordered, k_unordered}) {
    queue_state s(order);
    s.add("s", 4);
    Ack later = ack_at(s.lease_one(), Ack::DELAY, 1);
    later.set_delay_ms(1000);
    s.ack(later);
    CHECK(shown(s.lease(9, 9)) == (order == k_ordered ? "" : "s 2+2 #1"));
    CHECK(s.plain.subscriptions().find_tasks(s.now_ms, {}).due.empty());
    CHECK(s.plain.subscriptions().find_tasks(s.now_ms + 900, {}).due.at(0).alarms_ms.size() == 1);
    s.pass_ms(1000);
    CHECK(shown(s.lease(9, 9)) == (order == k_ordered ? "s 1+3 #1" : "s 1+1 #1"));
    CHECK_FALSE(s.about().has_last_error());
  }
}

TEST_CASE("seek: a count or an advance from before it is ignored, and an append does not undo it") {
  queue_state s(k_ordered);
  s.add("s", 2);
  const v1::Grant old = s.lease_one();
  v1::ConsumerCommand c = proto::command_for({"sub"});
  c.mutable_seek()->set_from(v1::SubscriptionSettings::EARLIEST);
  s.run(c);
  s(records_for("s", 1));
  c.mutable_counted()->set_first_position(3);
  s.run(c);
  c.mutable_advance()->set_to(3);
  s.run(c);
  CHECK(s.sub().position() == 0);
  CHECK_FALSE(s.sub().is_counted());
  CHECK(s.ack(ack_of(old, Ack::DONE)).lost_size() == 1);
}

TEST_CASE("redrive: an ordered stream has one lease at a time, and no finished record returns") {
  queue_state s(k_ordered);
  s.add("s", 6);
  s.ack(ack_of(s.lease_one(5), Ack::DONE));
  v1::Grant held = s.lease_one();
  const v1::ConsumerCommand c = s.letters_for({3, 1, 3, 5});
  CHECK(s.run(c).redrive().redriven() == 2);
  CHECK(s.lease(9, 9).empty());
  s.ack(ack_of(held, Ack::DONE));
  s.add("s", 1);
  for (const char* const expected : {"s 1+1 #1", "s 3+1 #1", "s 6+1 #1"}) {
    held = s.lease_one();
    CHECK(shown(held) == expected);
    CHECK(s.lease(9, 9).empty());
    s.ack(ack_of(held, Ack::DONE));
  }
  CHECK(s.run(c).redrive().redriven() == 0);
  CHECK(s.loaded->cursors(*s.loaded->find("dead"), "redrive:sub").at(0).offset.value() == 4);
}

}  // namespace cairn::testing::redelivery_test
