#include "actors/cluster/membership_actor.hpp"
#include "actors/cluster/roster.hpp"
#include "actors/wire/swim_codec.hpp"
#include "tests/actor/actor_rig.hpp"
#include "tests/support/members.hpp"
#include "tests/support/mentions.hpp"

#include <algorithm>
#include <map>

namespace cairn::testing {
namespace {

using namespace actors;
using swim::member_state;

raft_changed configuration_of(const std::vector<std::uint64_t>& numbers) {
  return {{}, std::make_shared<const raft::configuration>(voters_of(numbers))};
}

class members_world : public actor_rig {
public:
  explicit members_world(std::size_t count) : actor_rig(1) {
    network.link_all();
    std::vector<std::uint64_t> numbers;
    for (std::uint64_t i = 1; i <= count; ++i)
      numbers.push_back(i);
    configuration = configuration_of(numbers);
    for (const auto number : numbers)
      start(number);
    run_for(100);
  }

  ~members_world() { kill_all(); }

  void start(std::uint64_t number) {
    const auto id = fmt::format("n{}", number);
    auto& one = nodes[id];
    if (one.raft) caf::anon_send_exit(one.raft, caf::exit_reason::kill);
    one.view = std::make_shared<membership_view>();
    one.events = std::make_shared<node_events>(env, 1);
    one.raft = system.spawn([this](caf::event_based_actor* self) -> caf::behavior {
      return {
          [this, self](const watch_raft& watch) { self->send(watch.who, configuration); },
      };
    });
    membership_actor_config config;
    config.env = &env;
    config.hub = &network.hub(id);
    config.raft = one.raft;
    config.cluster_id = "c";
    config.self = {id, number, member_of(number).peer, member_of(number).http, "", "0.1.0", "z"};
    config.view = one.view;
    config.events = one.events;
    config.outside = [&one] { return one.outside; };
    one.actor = keep(system.spawn<membership_actor>(config));
    keep(one.raft);
  }
  void stop(const std::string& id) {
    network.stop(id);
    caf::anon_send_exit(nodes[id].actor, caf::exit_reason::kill);
    run();
  }
  void reconfigure(const raft_changed& next, const std::string& at) {
    caf::anon_send(nodes[at].actor, next);
    run();
  }

  void run_for(std::uint64_t ms) {
    run();
    advance(milliseconds(ms), milliseconds(10));
  }

  [[nodiscard]] member_status status(const std::string& at, const std::string& about) {
    const auto report = nodes[at].view->get();
    const auto* found = report->find(about);
    REQUIRE(found != nullptr);
    return *found;
  }
  [[nodiscard]] member_state state(const std::string& at, const std::string& about) {
    return status(at, about).state;
  }
  [[nodiscard]] actor_report described(const std::string& at) {
    const auto report = request<actor_report>(nodes[at].actor, describe{});
    run();
    REQUIRE(report->has_value());
    return **report;
  }

  struct node {
    caf::actor actor;
    caf::actor raft;
    std::shared_ptr<membership_view> view;
    node_events_ptr events;
    std::string outside;
  };

  std::map<std::string, node> nodes;
  raft_changed configuration;
};

peer_envelope envelope_of(const swim::message& m, const std::string& cluster = "c") {
  auto parts = wire::encode_swim(m);
  return {cluster, {}, {}, parts.kind, parts.head, parts.body};
}

swim::claim gone(const std::string& node, std::uint64_t incarnation) {
  return {node, member_state::failed, incarnation, "n2", nullptr};
}

}  // namespace

TEST_CASE("membership: each node sees all others and their details") {
  members_world world(3);
  world.run_for(10'000);
  for (const auto* at : {"n1", "n2", "n3"}) {
    const auto report = world.nodes[at].view->get();
    REQUIRE(report->members.size() == 3);
    for (const auto& one : report->members) {
      CHECK(one.state == member_state::alive);
      CHECK(one.linked);
      CHECK(one.info.version == "0.1.0");
      CHECK(one.info.peer == member_of(one.info.number).peer);
    }
    CHECK(world.described(at).state.find("3 alive, 0 suspect") == 0);
  }
}

TEST_CASE("membership: an idle node sends a handful of messages a second") {
  members_world world(3);
  world.run_for(10'000);
  const auto before = *world.nodes["n1"].view->counters.get();
  const auto processed = world.described("n1").processed;
  world.run_for(60'000);
  const auto after = *world.nodes["n1"].view->counters.get();
  CHECK(after.sent - before.sent < 60 * 3);
  CHECK(after.sent - before.sent > 60);
  CHECK(world.described("n1").processed - processed < 60 * 6);
  CHECK(after.core.probes_failed == 0);
}

TEST_CASE("membership: a node that is gone is suspected at once, then failed, and stays listed") {
  members_world world(3);
  world.run_for(5'000);
  world.stop("n3");
  world.run_for(50);
  CHECK(world.status("n1", "n3").linked == false);  // the link is down
  world.run_for(1'500);
  CHECK(world.state("n1", "n3") == member_state::suspect);
  CHECK(world.state("n2", "n3") == member_state::suspect);
  const auto suspect = world.status("n1", "n3");
  CHECK((suspect.by == "n1" || suspect.by == "n2"));
  CHECK_FALSE(suspect.linked);
  CHECK(suspect.since_ms > world.status("n1", "n2").since_ms);
  world.run_for(6'000);
  CHECK(world.state("n1", "n3") == member_state::failed);
  world.run_for(60'000);
  CHECK(world.nodes["n2"].view->get()->members.size() == 3);
  // One when it became suspect, one when it failed.
  CHECK(world.nodes["n1"].events->count(event_kind::reachability, event_severity::warning) == 2);
}

TEST_CASE("membership: a node that has announced its stop causes no warning") {
  members_world world(3);
  const auto warnings = [&](event_kind kind) {
    return world.nodes["n1"].events->count(kind, event_severity::warning);
  };
  world.run_for(5'000);
  const auto told = world.request<caf::ok_atom>(world.nodes["n3"].actor, caf::leave_atom_v);
  world.run_for(100);
  CHECK(told->has_value());
  CHECK(world.state("n1", "n3") == member_state::alive);
  world.stop("n3");
  world.run_for(20'000);
  CHECK(world.state("n1", "n3") == member_state::failed);
  CHECK(warnings(event_kind::link) + warnings(event_kind::reachability) == 0);
  SUBCASE("unless it stays away") {
    world.run_for(60'000);
    CHECK(warnings(event_kind::reachability) == 1);
  }
  SUBCASE("unless it crashes right after its return") {
    world.start(3);
    world.run_for(1'000);
    world.stop("n3");
    world.run_for(50);
    CHECK(warnings(event_kind::link) == 1);
  }
}

TEST_CASE("membership: a removed node does not warn that the others have failed") {
  members_world world(3);
  world.run_for(5'000);
  world.nodes["n3"].outside = "this node was removed from its cluster";
  world.stop("n1");
  world.stop("n2");
  world.run_for(20'000);
  REQUIRE(world.state("n3", "n1") == member_state::failed);
  std::size_t told = 0;
  for (const auto& event : world.nodes["n3"].events->after(0, 100).events) {
    if (event_field(event, "state") != "failed") continue;
    ++told;
    CHECK(event.severity == event_severity::info);
    CHECK(mentions(event.text, {world.nodes["n3"].outside}));
  }
  CHECK(told == 2);
}

TEST_CASE("membership: a node that comes back is alive again, and reachable") {
  members_world world(3);
  world.run_for(5'000);
  world.stop("n3");
  world.run_for(10'000);
  REQUIRE(world.state("n1", "n3") == member_state::failed);
  world.start(3);
  world.run_for(3'000);
  for (const auto* at : {"n1", "n2"}) {
    CHECK(world.state(at, "n3") == member_state::alive);
    CHECK(world.status(at, "n3").incarnation > 1);
    CHECK(world.status(at, "n3").linked == true);
  }
  CHECK(world.state("n3", "n1") == member_state::alive);
}

TEST_CASE("membership: a broken link alone makes a node unreachable, not suspect") {
  members_world world(3);
  world.run_for(5'000);
  world.network.cut("n1", "n3");
  world.run_for(20'000);
  CHECK(world.state("n1", "n3") == member_state::alive);
  CHECK_FALSE(world.status("n1", "n3").linked);
  CHECK(world.status("n1", "n3").linked == false);
  world.network.heal();
  world.run_for(1'000);
  CHECK(world.status("n1", "n3").linked == true);
}

TEST_CASE("membership: the configuration says who is a member, gossip does not") {
  members_world world(3);
  world.run_for(3'000);
  // A node known only from gossip is not listed.
  const swim::claim invented{
      "n9", member_state::alive, 4, "",
      std::make_shared<const swim::member_info>(swim::member_info{"n9", 9, "x:1", "", "", "", ""})};
  CHECK(world.network.hub("n2").send("n1", peer_lane::control,
                                     envelope_of({swim::gossip{}, {invented}})));
  world.run_for(2'000);
  CHECK(world.nodes["n1"].view->get()->find("n9") == nullptr);
  // A removed node counts as left, although its link is still up.
  world.reconfigure(configuration_of({1, 2}), "n1");
  CHECK(world.state("n1", "n3") == member_state::left);
  world.run_for(5'000);
  CHECK(world.state("n1", "n3") == member_state::left);
  CHECK(world.nodes["n1"].view->counters.get()->refused > 0);
  // Let in again.
  world.reconfigure(configuration_of({1, 2, 3}), "n1");
  world.run_for(5'000);
  CHECK(world.state("n1", "n3") == member_state::alive);
}

TEST_CASE(
    "membership: strangers, other clusters and garbage change nothing (reliability F.4, 75)") {
  members_world world(3);
  world.run_for(3'000);
  auto& from = world.network.hub("n2");
  auto& stranger = world.network.hub("evil");
  const auto refused = [&] { return world.nodes["n1"].view->counters.get()->refused; };
  CHECK(refused() == 0);
  const swim::message lie{swim::gossip{}, {gone("n3", 1)}};
  CHECK(stranger.send("n1", peer_lane::control, envelope_of(lie)));
  CHECK(from.send("n1", peer_lane::control, envelope_of(lie, "another")));
  auto garbage = envelope_of({swim::gossip{}, {}});
  garbage.head = shared_bytes::copy_of(as_byte_span(std::string(64 * 1024, '\xff')));
  CHECK(from.send("n1", peer_lane::control, garbage));
  auto with_body = envelope_of({swim::gossip{}, {}});
  with_body.body = garbage.head;
  CHECK(from.send("n1", peer_lane::control, with_body));
  world.run();
  CHECK(refused() == 4);
  CHECK(world.state("n1", "n3") == member_state::alive);
  // A member that lies about a third one and about the receiver is contradicted by both.
  CHECK(from.send("n1", peer_lane::control, envelope_of({swim::gossip{}, {gone("n3", 1)}})));
  CHECK(from.send("n1", peer_lane::control, envelope_of({swim::gossip{}, {gone("n1", 1)}})));
  CHECK(from.send("n1", peer_lane::control,
                  envelope_of({swim::gossip{}, {gone("n3", (std::uint64_t{1} << 62U) - 1)}})));
  world.run_for(15'000);
  for (const auto* at : {"n1", "n2", "n3"}) {
    for (const auto* about : {"n1", "n2", "n3"})
      CHECK(world.state(at, about) == member_state::alive);
  }
  CHECK(world.nodes["n1"].view->counters.get()->core.claims_refused == 1);
  CHECK(world.nodes["n1"].view->get()->members.size() == 3);
}

}  // namespace cairn::testing
