// The rules for leases whose records are slow to read.
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing::slow_lease_test {

/// Each record has one attempt, and the rules are those of `version`.
struct one_attempt : subscribed_state {
  explicit one_attempt(v1::SubscriptionSettings::Order order = v1::SubscriptionSettings::STREAM,
                       std::uint32_t version = proto::k_cluster_version_settings)
      : subscribed_state(to_prefix_s(order)) {
    apply({plain.applied().entry.index.next(), term, raft::entry_kind::control, 0, 0,
           plain.applied().next_position, now_ms,
           actors::encode_control({.begin = {}, .rules = version})});
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_change()->mutable_settings()->set_max_attempts(1);
    run(c);
  }

  void hold(const v1::Grant& grant) {
    v1::ConsumerCommand c = acks_of({ack_of(grant, v1::Ack::EXTEND)});
    c.mutable_acknowledge()->set_unseen(true);
    run(c);
  }
  /// Asks for two leases of two records, from the stream's last range.
  std::string lease_from(std::string_view stream, std::uint64_t offset) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_lease()->set_leases(2);
    c.mutable_lease()->set_records(2);
    v1::RangeStart& start = *c.mutable_lease()->add_only();
    start.set_row(sub().ranges().last_of(plain.find(stream)->id)->id);
    start.set_offset(offset);
    const v1::ConsumerAnswer answer = run(c);
    return shown(std::vector<v1::Grant>(answer.leases().begin(), answer.leases().end()));
  }
};

TEST_CASE("slow lease: one that runs out uses an attempt only after its delivery") {
  one_attempt s;
  s.add("s", 1);
  s.hold(s.lease_one());
  s.pass_ms(60'000);
  const v1::Grant again = s.lease_one();
  CHECK(shown(again) == "s 0+1 #1");
  s.hold(again);
  s.ack(ack_of(again, v1::Ack::EXTEND));
  s.pass_ms(60'000);
  CHECK(s.about().parked() == 1);
}

TEST_CASE("slow lease: a named range passes other streams, but no record of its own") {
  one_attempt s;
  s.add("s/old", 5);
  s.add("s/new", 5);
  CHECK(s.lease_from("s/new", 3).empty());
  CHECK(s.lease_from("s/new", 0) == "s/new 0+2 #1");
  CHECK(s.lease_from("s/new", 0).empty());
}

TEST_CASE("slow lease: without order, the later records of a range can go first") {
  one_attempt s(v1::SubscriptionSettings::NONE);
  s.add("s", 10);
  CHECK(s.lease_from("s", 10).empty());
  CHECK(s.lease_from("s", 5) == "s 5+2 #1, s 7+2 #1");
  CHECK(shown(s.lease(10, 10)) == "s 0+5 #1, s 9+1 #1");
}

TEST_CASE("slow lease: cluster version 6 ignores the new fields, as its programs do") {
  one_attempt s(v1::SubscriptionSettings::STREAM, proto::k_cluster_version_history);
  s.add("s/held", 1);
  s.hold(s.lease_one());
  s.pass_ms(60'000);
  CHECK(s.about().parked() == 1);
  s.add("s/old", 1);
  s.add("s/new", 1);
  CHECK(s.lease_from("s/new", 0) == "s/old 0+1 #1, s/new 0+1 #1");
}

}  // namespace cairn::testing::slow_lease_test
