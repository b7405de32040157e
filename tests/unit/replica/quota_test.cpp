// What a leader answers while a quota is used up.
#include "actors/state/stream_state.hpp"
#include "proto/cairn/v1/quota.pb.h"
#include "tests/support/members.hpp"
#include "tests/unit/replica/trio.hpp"

namespace cairn::testing::quota_test {

struct limited_group : replica_group {
  limited_group() : replica_group(3) {
    proto::cluster_context context{"c", 10, {}, proto::k_cluster_version_access};
    for (std::uint64_t i = 1; i <= 3; ++i) {
      context.members.push_back(member_of(i));
      (*this)[i].it.streams().edit_usage(
          [](const auto&, actors::usage_table& usage, auto&) { usage.set_measured(); });
    }
    leader->it.change_membership(1, {}, proto::encode(context));
    tick(4);
  }

  static void send(replica_host& to, request_id id, const proto::command& c) {
    append_item item = item_of(id);
    item.payload = write_of(c).payload;
    to.it.append(1, {item});
    to.run();
  }
  static void append(replica_host& to, request_id id, std::string_view key = {}) {
    proto::command c = append_of("ten bytes.", "a/x");
    if (!key.empty()) c.identity = proto::identity_of_key(key);
    send(to, id, c);
  }
  void limit(request_id id, std::uint64_t bytes_max) const {
    v1::Quota quota;
    quota.set_prefix("a/");
    quota.set_bytes_max(bytes_max);
    const std::string body = quota.SerializeAsString();
    send(*leader, id, {.what = proto::op::quota{body}});
  }
  /// The leader applies a quota of 0, while append 1 with the key "k" is only in its own log.
  void limit_before_original() {
    limit(100, 0);
    auto of_quota = std::exchange(leader->messages, {});
    append(*leader, 1, "k");
    const raft::node_id from(number_of(*leader));
    for (raft::message& m : of_quota) {
      const raft::node_id to = m.to;
      replica_host& peer = (*this)[to.value()];
      peer.it.receive(from, std::move(m));
      peer.run();
      for (raft::message& ack : std::exchange(peer.messages, {}))
        leader->it.receive(to, std::move(ack));
    }
    leader->run();
    REQUIRE(leader->code(100) == errc::none);
    REQUIRE(leader->answer(1) == nullptr);
  }

  replica_host* leader = &elect();
};

TEST_CASE("quotas: a refusal writes nothing, and the leader goes on for other prefixes") {
  limited_group group;
  group.limit(100, 0);
  group.tick(2);
  const log_index last = group.leader->it.core().log().last_index();
  limited_group::append(group.follower(), 1);
  limited_group::append(group.follower(), 2, "k");
  group.tick(2);
  CHECK(group.follower().code(1) == errc::quota_exceeded);
  CHECK(group.follower().code(2) == errc::quota_exceeded);
  CHECK(group.leader->it.core().log().last_index() == last);
  group.leader->it.append(1, {item_of(3)});
  group.tick(2);
  CHECK(group.leader->code(3) == errc::none);
  CHECK(group.leader->it.leads());
  CHECK(group.leader->it.why_refused().empty());
}

TEST_CASE("quotas: a retry waits for its original") {
  limited_group group;
  replica_host& leader = *group.leader;
  group.limit_before_original();
  limited_group::append(leader, 2, "k");
  limited_group::append(leader, 3, "other");
  limited_group::append(leader, 4);
  CHECK(leader.answer(2) == nullptr);
  CHECK(leader.code(4) == errc::quota_exceeded);
  SUBCASE("and gets its receipt") {
    group.tick(2);
    REQUIRE(leader.code(2) == errc::none);
    CHECK(leader.answer(2)->position == leader.answer(1)->position);
    CHECK(leader.code(3) == errc::quota_exceeded);
  }
  SUBCASE("and is not rejected if the leader is cut off") {
    group.isolate(group.number_of(leader));
    group.tick(100);
    CHECK(leader.code(2) == errc::outcome_unknown);
  }
  SUBCASE("or stops") {
    leader.it.abandon("stopping");
    leader.run();
    CHECK(leader.code(2) == errc::outcome_unknown);
  }
  CHECK(leader.it.drained());
}

}  // namespace cairn::testing::quota_test
