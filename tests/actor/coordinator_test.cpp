// The CoordinatorActor in a node, reached through a gateway port.
#include "proto/topics.hpp"
#include "tests/actor/backend_world.hpp"
#include "tests/support/log_capture.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {
namespace {

class group_world : public backend_world {
public:
  explicit group_world(std::vector<std::string> kafka = {"n1:9092"}, actors::log_limits limits = {})
      : backend_world(limits, small_log(), {}, std::move(kafka)) {
    set_version(proto::k_cluster_version_kafka);
    pass(milliseconds(1000));
  }

  void set_version(std::uint32_t version) {
    actors::cluster_report cluster;
    cluster.version = version;
    node->cluster_view()->set(cluster);
  }
  void pass(milliseconds time) {
    advance(time);
    run();
  }
  answer<net::group_answer>& send(v1::GroupCall call) {
    call.set_group("line\nbreak");
    auto& got = answers_.emplace_back();
    got.id = port->coordinate(std::make_shared<v1::GroupCall>(std::move(call)), got.completion());
    run();
    return got;
  }
  answer<net::group_answer>& join() {
    v1::GroupCall call;
    call.mutable_join()->set_protocol_type("consumer");
    call.mutable_join()->mutable_member()->set_session_timeout_ms(2000);
    call.mutable_join()->mutable_member()->add_protocols()->set_name("range");
    return send(call);
  }
  /// The first member joins. Returns its sync, which is not sent yet.
  v1::GroupCall lead() {
    const auto& joined = join();
    pass(milliseconds(100));
    REQUIRE(joined.ok());
    v1::GroupCall call;
    call.set_member(joined.value()->member());
    call.set_generation(joined.value()->generation().number());
    v1::GroupMember& own = *call.mutable_sync()->add_assignments();
    own.set_id(call.member());
    own.set_assignment("all");
    return call;
  }
  actors::actor_report report() { return describe(node->coordinator().id()).at(0); }

private:
  std::deque<answer<net::group_answer>> answers_;
};

}  // namespace

TEST_CASE("CoordinatorActor: it stores a generation, expels a dead member, and then sleeps") {
  const log_capture log;
  group_world world;
  const auto& synced = world.send(world.lead());
  REQUIRE(synced.ok());
  CHECK(synced.value()->assignment() == "all");
  CHECK(world.report().state.starts_with("1 consumer group in"));
  CHECK(log.count(log_component::gateway, log_level::info, "'line?break' is stable") == 1);

  world.pass(milliseconds(3000));
  CHECK(log.count(log_component::gateway, log_level::warning, "session timeout") == 1);
  CHECK(world.report().state.starts_with("0 consumer groups"));
  CHECK(world.node->admission()->queued_appends() == 0);
  const std::uint64_t processed = world.report().processed;
  world.pass(milliseconds(10'000));
  CHECK(world.report().processed == processed + 1);
}

TEST_CASE("CoordinatorActor: in a new tenure, stored members time out although nobody calls") {
  const log_capture log;
  group_world world;
  REQUIRE(world.send(world.lead()).ok());
  const auto& waiting = world.join();
  const auto group = world.node->raft_view()->report.get();
  caf::anon_send(world.node->coordinator(), actors::raft_changed{{}, group->members});
  world.run();
  CHECK(waiting.value()->error() == v1::GROUP_NOT_COORDINATOR);
  CHECK(world.join().value()->error() == v1::GROUP_UNAVAILABLE);
  world.pass(milliseconds(3000));
  CHECK(log.count(log_component::gateway, log_level::warning, "session timeout") == 0);
  caf::anon_send(world.node->coordinator(), actors::raft_changed{group->lead, group->members});
  world.pass(milliseconds(3000));
  CHECK(log.count(log_component::gateway, log_level::warning, "session timeout") == 1);
}

TEST_CASE("CoordinatorActor: a full write queue fails a sync, and the next rebalance succeeds") {
  group_world world({"n1:9092"}, {.queued_appends_max = 1});
  REQUIRE(world.node->admission()->admit_append(1));
  CHECK(world.send(world.lead()).value()->error() == v1::GROUP_UNAVAILABLE);
  world.node->admission()->release_appends(1, 1);
  world.pass(milliseconds(3000));
  CHECK(world.send(world.lead()).value()->assignment() == "all");
}

TEST_CASE("CoordinatorActor: it serves nobody without a Kafka port, or in an older cluster") {
  group_world world(std::vector<std::string>{});
  CHECK(world.join().value()->error() == v1::GROUP_UNAVAILABLE);
  CHECK(world.report().state == "this node does not coordinate consumer groups");
  world.set_version(proto::k_cluster_version_consumers);
  CHECK(world.join().code() == errc::unavailable);
}

}  // namespace cairn::testing
