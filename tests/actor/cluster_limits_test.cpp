// Limits on requests between members and joining nodes.
#include "actors/cluster/cluster_actor.hpp"
#include "actors/cluster/join_actor.hpp"
#include "tests/actor/actor_rig.hpp"
#include "tests/support/members.hpp"

#include <map>

namespace cairn::testing {
namespace {

using namespace cairn::actors;

/// The node n1, linked to n2, which is the test itself.
class one_node : public actor_rig {
public:
  one_node() {
    network.link_all();
    network.hub("n2").set_cluster_id("c");
    const auto peer = keep(system.spawn([this](caf::event_based_actor*) -> caf::behavior {
      return {[this](const peer_envelope& envelope) { got(envelope); }};
    }));
    network.hub("n2").route(peer_kind::request, {}, peer);
    network.hub("n2").route(peer_kind::answer, {}, peer);
  }
  ~one_node() { kill_all(); }

  /// Starts n1 as a member beside n2. `leader` is 0 if there is none.
  void start_member(std::uint64_t leader) {
    const raft_changed told{
        .lead = {.as = raft::role::follower, .term = term_id(1), .leader = raft::node_id(leader)},
        .members = std::make_shared<raft::configuration>(voters_of({1, 2}))};
    const auto raft = keep(system.spawn([told](caf::event_based_actor* self) -> caf::behavior {
      return {[self, told](const watch_raft& watch) { self->send(watch.who, told); }};
    }));
    network.hub("n1").set_cluster_id("c");
    auto self = member_of(1);
    self.http.clear();  // it does not announce itself
    keep(system.spawn<cluster_actor>(cluster_actor_config{.env = &env,
                                                          .hub = &network.hub("n1"),
                                                          .raft = raft,
                                                          .cluster_id = "c",
                                                          .log = "default",
                                                          .self = self,
                                                          .hints = {},
                                                          .view = nullptr,
                                                          .on_member = {}}));
    run();
  }
  /// n1 wants to become a member.
  void start_joiner() {
    auto self = member_of(1);
    self.number = 0;
    keep(system.spawn<join_actor>(join_actor_config{.env = &env,
                                                    .hub = &network.hub("n1"),
                                                    .self = self,
                                                    .addresses = {"n2:1"},
                                                    .on_done = {},
                                                    .on_progress = {}}));
    run();
  }

  void ask(proto::cluster_request request) {
    network.hub("n2").send("n1", peer_lane::control,
                           {.cluster_id = "c",
                            .sender = "n2",
                            .log = {},
                            .kind = peer_kind::request,
                            .head = proto::encode(request),
                            .body = {}});
  }

  std::size_t asked = 0;                                   // by n1
  std::map<std::uint64_t, proto::cluster_answer> answers;  // of n1

private:
  /// Rejects all join requests and ignores everything else.
  void got(const peer_envelope& envelope) {
    if (envelope.kind == peer_kind::answer) {
      const auto answer = proto::decode_cluster_answer(envelope.head.span());
      REQUIRE(answer.ok());
      answers[answer->id] = *answer;
      return;
    }
    const auto request = proto::decode_cluster_request(envelope.head.span());
    REQUIRE(request.ok());
    ++asked;
    if (!std::holds_alternative<proto::announce_request>(request->ask)) return;
    proto::cluster_answer later;
    later.id = request->id;
    later.code = errc::unavailable;
    later.detail = "later";
    network.hub("n2").send("n1", peer_lane::control,
                           {.cluster_id = "c",
                            .sender = "n2",
                            .log = {},
                            .kind = peer_kind::answer,
                            .head = proto::encode(later),
                            .body = {}});
  }
};

proto::cluster_request removal_of(const std::string& node, std::uint64_t id,
                                  std::uint32_t deadline_ms) {
  return {
      .id = id, .forwarded = false, .deadline_ms = deadline_ms, .ask = proto::remove_request{node}};
}

TEST_CASE("cluster: changes do not pile up while the leader is silent") {
  one_node n;
  n.start_member(2);
  for (std::uint64_t id = 1; id <= 300; ++id)
    n.ask(removal_of("n9", id, 5'000));
  n.run();
  CHECK(n.asked == 256);  // the leader
  REQUIRE(n.answers.size() == 300 - 256);
  for (const auto& [id, answer] : n.answers) {
    CHECK(answer.code == errc::overloaded);
    CHECK_FALSE(answer.final);
  }
  n.advance(milliseconds(6'000), milliseconds(200));
  CHECK(n.answers.size() == 300);
  CHECK(n.answers[1].code == errc::outcome_unknown);
  n.ask(removal_of("n9", 301, 5'000));  // there is room again
  n.run();
  CHECK(n.asked == 257);
}

TEST_CASE("join: however often a member invites, it is asked once a round") {
  one_node n;
  n.start_joiner();
  n.advance(milliseconds(200), milliseconds(100));
  const auto before = n.asked;
  for (std::uint64_t id = 1; id <= 1'000; ++id) {
    n.ask({.id = id,
           .forwarded = false,
           .deadline_ms = 1'000,
           .ask = proto::invite_request{.node_id = "n1", .cluster_id = "c", .peers = {"n2:1"}}});
  }
  n.advance(milliseconds(3'000), milliseconds(100));
  CHECK(n.answers.size() == 1'000);
  CHECK(n.asked - before <= 4);
  CHECK(n.asked - before >= 1);
}

}  // namespace
}  // namespace cairn::testing
