// When a leader asks for leases to be ended.

#include "actors/subscriptions/log_access.hpp"
#include "tests/unit/replica/trio.hpp"

namespace cairn::testing {
namespace {

constexpr int k_lease_ticks = 200;  // of 50 ms

/// A group that has run for a while, and has just leased a record.
struct leasing_group : replica_group {
  leasing_group() : replica_group(3), leader(&elect()) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_create()->mutable_settings()->set_stream("default");
    c.mutable_create()->mutable_settings()->set_lease_ms(50 * k_lease_ticks);
    c.mutable_create()->mutable_settings()->set_from(v1::SubscriptionSettings::LATEST);
    send(c);
    const std::uint64_t position = write(append_of("x")).position.value();
    c.mutable_advance()->set_from(position);
    c.mutable_advance()->set_to(position + 1);
    c.mutable_advance()->add_records()->set_stream_id(1);
    c.mutable_advance()->mutable_records(0)->set_count(1);
    send(c);
    tick(1300);  // the extra time after a start is over
    c.mutable_lease()->set_leases(1);
    c.mutable_lease()->set_records(1);
    lease = actors::answer_of(send(c)).leases().at(0);
  }

  append_outcome write(const proto::command& c) {
    append_item item = write_of(c);
    item.id = ++last_id;
    item.deadline_ns = UINT64_MAX / 2;
    leader->it.append(1, {item});
    deliver();
    REQUIRE(leader->code(last_id) == errc::none);
    return *leader->answer(last_id);
  }
  append_outcome send(const v1::ConsumerCommand& c) {
    const std::string body = c.SerializeAsString();
    return write({.what = proto::op::consumer{body}});
  }
  [[nodiscard]] int ticks_until_the_lease_ends() {
    int ticks = 0;
    for (; leader->tasks.empty(); ++ticks) {
      REQUIRE(ticks < 10 * k_lease_ticks);
      tick();
    }
    CHECK(leader->tasks.at(0).ends_leases);
    CHECK(follower().tasks.empty());
    return ticks;
  }

  replica_host* leader;
  request_id last_id = 0;
  v1::Grant lease;
};

TEST_CASE("expiry: the leader ends a lease when it is due") {
  leasing_group group;
  CHECK(group.ticks_until_the_lease_ends() == k_lease_ticks);
}

TEST_CASE("expiry: ticks that come together after a heartbeat's time are no pause") {
  leasing_group group;
  const std::uint64_t begun_ns = group.now_ns;
  for (int i = 0; i < k_lease_ticks && group.leader->tasks.empty(); ++i) {
    group.now_ns += 1'040'000'000;  // with the tick: less than a second beyond a heartbeat
    group.tick();
  }
  CHECK(group.now_ns - begun_ns < 12'000'000'000);
}

TEST_CASE("expiry: after an election, a lease gets the time again in which nobody could renew it") {
  leasing_group group;
  group.tick(k_lease_ticks - 1);
  const std::uint64_t cut_ns = group.now_ns;
  group.isolate(group.number_of(*group.leader));
  group.leader = &group.elect();
  const auto outage_ticks = static_cast<int>((group.now_ns - cut_ns) / 50'000'000);
  const int ticks = group.ticks_until_the_lease_ends();
  CHECK(ticks >= outage_ticks);
  CHECK(ticks <= k_lease_ticks);
}

TEST_CASE("expiry: after a long pause of all nodes, a lease gets its whole time again, no more") {
  leasing_group group;
  group.now_ns += 3'600'000'000'000;
  CHECK(group.ticks_until_the_lease_ends() == k_lease_ticks + 1);
}

}  // namespace
}  // namespace cairn::testing
