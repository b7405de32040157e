// The history that a RaftActor keeps for operators, and the events that it reports.
#include "actors/events/raft_chronicle.hpp"

#include "storage/sim/sim_env.hpp"
#include "tests/support/members.hpp"
#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::actors;
using raft::election_cause;
using raft::election_stage;
using raft::election_step;
using testing::event_field;
using testing::mentions;
using testing::voters_of;

namespace {

/// The chronicle of n2, which knows n1, n2 and n3.
struct history_of_two {
  history_of_two() { REQUIRE(names.update(voters_of({1, 2, 3}))); }

  void step(election_stage stage, std::uint64_t term, election_cause cause, std::uint64_t previous,
            std::uint64_t candidate = 2) {
    chronicle.elections(
        {{stage, term_id(term), cause, raft::node_id(previous), raft::node_id(candidate), 10}});
  }
  void lead(raft::role as, std::uint64_t term, std::uint64_t leader) {
    chronicle.lead({as, term_id(term), raft::node_id(leader)});
  }
  /// The newest event; the others are forgotten.
  node_event last() {
    const auto page = events->after(seen, 1000);
    seen = page.next;
    REQUIRE_FALSE(page.events.empty());
    return page.events.back();
  }
  std::size_t fresh() {
    const auto page = events->after(seen, 1000);
    seen = page.next;
    return page.events.size();
  }

  testing::sim_env env;
  node_events_ptr events = std::make_shared<node_events>(env, 1);
  raft_peers names;
  raft_chronicle chronicle{
      env, {events, log_component::raft, "raft default"}, names, raft::node_id(2), "n2"};
  std::uint64_t seen = 0;
};

}  // namespace

TEST_CASE("chronicle: an election after a silence reports its length and the state of the link") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.chronicle.link("n1", true, {});
  n2.chronicle.heard(raft::node_id(1));
  n2.env.advance_ms(22);
  n2.chronicle.link("n1", false, "the peer closed it");
  n2.env.advance_ms(790);
  n2.fresh();
  n2.step(election_stage::stands, 5, election_cause::no_heartbeat, 1);
  const auto event = n2.last();
  CHECK(event.kind == event_kind::election);
  CHECK(event.severity == event_severity::warning);
  CHECK(event.source == "raft default");
  CHECK(mentions(event.text, {"n2", "812 ms", "790 ms", "the peer closed it"}));
  CHECK(event_field(event, "cause") == "no-heartbeat");
  CHECK(event_field(event, "silence_ms") == "812");
  CHECK(event_field(event, "previous") == "n1");
  CHECK(event_field(event, "term") == "5");
  n2.step(election_stage::asks, 5, election_cause::no_heartbeat, 1);
  CHECK(n2.fresh() == 0);
  n2.lead(raft::role::leader, 5, 2);
  const auto won = n2.last();
  CHECK(won.kind == event_kind::leader);
  CHECK(event_field(won, "leader") == "n2");
  CHECK(event_field(won, "term") == "5");
  CHECK(event_field(won, "previous") == "n1");
  REQUIRE(n2.chronicle.elections().size() == 1);
  const auto& told = n2.chronicle.elections().front();
  CHECK(told.leader() == "n2");
  CHECK(told.previous() == "n1");
  CHECK(told.silence_ms() == 812);
  CHECK(told.attempts() == 1);
}

TEST_CASE("chronicle: a follower reports the candidate and why it gave up its leader") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.chronicle.heard(raft::node_id(1));
  n2.env.advance_ms(700);
  n2.step(election_stage::vacant, 5, election_cause::no_heartbeat, 1, 3);
  const auto event = n2.last();
  CHECK(event_field(event, "previous") == "n1");
  CHECK(event_field(event, "term") == "5");
  CHECK(event_field(event, "silence_ms") == "700");
  CHECK(event_field(event, "node") == "n3");
  n2.lead(raft::role::follower, 5, 3);
  const auto elected = n2.last();
  CHECK(event_field(elected, "leader") == "n3");
  CHECK(event_field(elected, "previous") == "n1");
  CHECK(n2.chronicle.elections().back().leader() == "n3");
}

TEST_CASE("chronicle: learning of the first leader is not an election") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  const auto event = n2.last();
  CHECK(event_field(event, "leader") == "n1");
  CHECK(event_field(event, "term") == "4");
  CHECK(n2.chronicle.elections().empty());
}

TEST_CASE("chronicle: a node that starts gives no cause for the election of another") {
  for (const bool has_stood : {false, true}) {
    history_of_two n2;
    if (has_stood) n2.step(election_stage::stands, 4, election_cause::start, 0);
    n2.fresh();
    n2.step(election_stage::vacant, 4, election_cause::start, 0, 0);
    CHECK(n2.fresh() == 0);
    n2.lead(raft::role::follower, 4, 1);
    CHECK(event_field(n2.last(), "cause") != "start");
    CHECK(n2.chronicle.elections().empty());
  }
}

TEST_CASE("chronicle: finding the same leader again is not an election") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.step(election_stage::stands, 5, election_cause::link_closed, 1);
  n2.lead(raft::role::pre_candidate, 4, 0);
  n2.lead(raft::role::follower, 4, 1);
  CHECK(event_field(n2.last(), "cause") != "link-closed");
  CHECK(n2.chronicle.elections().empty());
}

TEST_CASE("chronicle: a node that is isolated for an hour adds few events") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.fresh();
  for (int i = 0; i < 4'000; ++i) {
    n2.step(election_stage::stands, 5, election_cause::no_heartbeat, 1);
    n2.step(election_stage::lost, 5, election_cause::no_heartbeat, 1);
    n2.env.advance_ms(900);
  }
  CHECK(n2.fresh() < 30);
  REQUIRE(n2.chronicle.elections().size() == 1);
  CHECK(n2.chronicle.elections().front().attempts() == 4'000);
}

TEST_CASE("chronicle: the last eight elections are kept, however many terms each took") {
  history_of_two n2;
  std::uint64_t term = 1;
  for (int i = 0; i < 20; ++i) {
    for (int attempt = 0; attempt < 3; ++attempt) {
      n2.step(election_stage::stands, ++term, election_cause::no_heartbeat, 1);
      n2.step(election_stage::asks, term, election_cause::no_heartbeat, 1);
    }
    n2.lead(raft::role::leader, term, 2);
    n2.lead(raft::role::follower, term, 0);
  }
  const auto& elections = n2.chronicle.elections();
  REQUIRE(elections.size() == raft_chronicle::k_elections_max);
  CHECK(elections.back().term() == term);
  CHECK(elections.front().term() == term - 21);
  CHECK(elections.back().attempts() == 3);
}

TEST_CASE("chronicle: a transfer of leadership is not a warning") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.step(election_stage::asks, 5, election_cause::transfer, 1);
  const auto event = n2.last();
  CHECK(event.severity == event_severity::info);
  CHECK(event_field(event, "cause") == "transfer");
}

TEST_CASE("chronicle: only the deposed leader warns of a higher term") {
  for (const std::uint64_t leader : {1U, 2U}) {
    history_of_two n2;
    n2.step(election_stage::vacant, 5, election_cause::higher_term, leader);
    CHECK(n2.last().severity == (leader == 2 ? event_severity::warning : event_severity::info));
  }
}

TEST_CASE("chronicle: events of membership changes say what has changed") {
  history_of_two n2;
  auto before = voters_of({1, 2, 3});
  auto learner = before;
  learner.learners.emplace_back(4);
  auto both = voters_of({1, 2, 3, 4});
  REQUIRE(n2.names.update(both));
  n2.chronicle.members(before, learner);
  const auto joined = n2.last();
  CHECK(event_field(joined, "learners") == "n4");
  CHECK(event_field(joined, "voters") == "n1, n2, n3");
  auto joint = both;
  joint.outgoing = before.voters;
  n2.chronicle.members(learner, joint);
  const auto promoted = n2.last();
  CHECK(mentions(promoted.text, {"n4", "voter"}));
  CHECK(event_field(promoted, "joint") == "true");
  n2.chronicle.members(joint, both);
  const auto settled = n2.last();
  CHECK(event_field(settled, "voters") == "n1, n2, n3, n4");
  CHECK(event_field(settled, "joint") == "false");
  n2.chronicle.members(both, before);
  CHECK(mentions(n2.last().text, {"n4", "removed"}));
  n2.chronicle.members(before, before);
  CHECK(n2.fresh() == 0);
}

TEST_CASE("chronicle: consecutive refusals are one episode") {
  history_of_two n2;
  n2.chronicle.backpressure(0, 0, 64);
  CHECK(n2.fresh() == 0);
  for (std::uint64_t refused = 1; refused <= 1'000; ++refused) {
    n2.chronicle.backpressure(refused, 60, 64);
    n2.env.advance_ms(50);
  }
  const auto begun = n2.last();
  CHECK(begun.kind == event_kind::backpressure);
  CHECK(event_field(begun, "state") == "begun");
  CHECK(event_field(begun, "queued_bytes") == "60");
  CHECK(event_field(begun, "queued_bytes_max") == "64");
  for (int i = 0; i < 50; ++i) {
    n2.env.advance_ms(50);
    n2.chronicle.backpressure(1'000, 0, 64);
  }
  const auto page = n2.events->after(n2.seen, 10);
  REQUIRE(page.events.size() == 1);
  CHECK(event_field(page.events[0], "state") == "ended");
  CHECK(event_field(page.events[0], "refused") == "1000");
  CHECK(event_field(page.events[0], "took_ms") == "49950");
}

TEST_CASE("chronicle: a report has the names of peers, leader and vote, and the latest contacts") {
  history_of_two n2;
  n2.lead(raft::role::follower, 4, 1);
  n2.chronicle.heard(raft::node_id(1));
  n2.chronicle.link("n3", true, {});
  n2.env.advance_ms(30);
  raft_report report;
  report.members = std::make_shared<const raft::configuration>(voters_of({1, 2, 3}));
  report.lead = {raft::role::follower, term_id(4), raft::node_id(1)};
  v1::RaftState shown;
  n2.chronicle.fill(report, raft::node_id(3), shown);
  CHECK(shown.node() == "n2");
  CHECK(shown.leader() == "n1");
  CHECK(shown.voted_for() == "n3");
  CHECK(shown.last_contact_ms() == 30);
  REQUIRE(shown.peers_size() == 2);
  CHECK(shown.peers(0).node() == "n1");
  CHECK(shown.peers(0).last_contact_ms() == 30);
  CHECK_FALSE(shown.peers(0).linked());
  CHECK(shown.peers(1).last_contact_ms() == k_unknown);
  CHECK(shown.peers(1).linked());
  CHECK(shown.leader_since_ms() == n2.env.now_ms() - 30);
}
