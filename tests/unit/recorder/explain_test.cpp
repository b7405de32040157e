#include "tests/unit/recorder/recorded_trio.hpp"

namespace cairn::testing {
namespace {

std::string named(raft::node_id node) {
  return fmt::format("n{}", node.value());
}

// All that is said about elections, a line each.
std::string election_lines(const actors::flight_recorder& recorder) {
  const auto dump = dump_of(recorder);
  actors::replay run(dump);
  std::string lines;
  while (run.next() != nullptr) {
    const actors::replay_step step = run.step();
    for (const auto& change : actors::explain(step, dump.head.identity.core, named)) {
      if (change.topic == actors::change_topic::election) lines += change.text + "\n";
    }
  }
  return lines;
}

bool tells(const std::string& lines, std::string_view what) {
  const bool found = lines.find(what) != std::string::npos;
  if (!found) MESSAGE(fmt::format("'{}' is not in:\n{}", what, lines));
  return found;
}

}  // namespace

TEST_CASE("explain: the new leader's recording says why the old one was replaced") {
  recorded_trio trio;
  const std::uint64_t first = trio.await_leader();
  trio.tick(10);
  trio.down.insert(first);
  const std::uint64_t second = trio.await_leader();
  REQUIRE(second != first);
  const std::uint64_t third = 6 - first - second;
  const std::string lines = election_lines(trio.recorder(second));
  CHECK(tells(lines, fmt::format("no message from the leader n{} for ", first)));
  CHECK(tells(lines, "becomes a pre-candidate"));
  const auto [low, high] = std::minmax(second, third);
  CHECK(tells(lines, fmt::format("becomes the leader of term {}: n{} and n{} voted for it (2 of 3 "
                                 "voters, 2 needed)",
                                 trio[second].core.term().value(), low, high)));
  const std::string voter = election_lines(trio.recorder(third));
  CHECK(tells(voter,
              fmt::format("votes for n{} in term {}", second, trio[second].core.term().value())));
  CHECK(tells(voter,
              fmt::format("follows n{} in term {}", second, trio[second].core.term().value())));
}

TEST_CASE("explain: a message is named with the article that goes with it") {
  recorded_trio trio;
  const std::uint64_t first = trio.await_leader();
  const std::uint64_t second = first % 3 + 1;
  const std::uint64_t third = second % 3 + 1;
  // The first word that the third one hears in a new term.
  raft::message m;
  m.from = raft::node_id(second);
  m.to = raft::node_id(third);
  m.term = term_id(trio[third].core.term().value() + 1);
  m.body = raft::append_request{};
  trio.give(third, std::move(m));
  const std::string lines = election_lines(trio.recorder(third));
  CHECK(tells(lines, fmt::format("because of an append-request of n{}", second)));
  CHECK(tells(lines, "only the leader of a term sends an append-request"));
  CHECK(tells(lines, "only the leader of a term sends a heartbeat-request"));
}

TEST_CASE("explain: a leader without answers names the silent nodes") {
  recorded_trio trio;
  const std::uint64_t leader = trio.await_leader();
  for (std::uint64_t n = 1; n <= 3; ++n) {
    if (n != leader) trio.down.insert(n);
  }
  trio.tick(80);
  REQUIRE(trio[leader].core.as() != raft::role::leader);
  const std::string lines = election_lines(trio.recorder(leader));
  CHECK(tells(lines, "lost contact with a majority (silent: n"));
  CHECK(tells(lines, "becomes a pre-candidate"));
  CHECK(tells(lines, "repeats its pre-vote"));
}

TEST_CASE("explain: both recordings show a transfer of leadership") {
  recorded_trio trio;
  const std::uint64_t first = trio.await_leader();
  const std::uint64_t target = first % 3 + 1;
  trio.give(first, raft::transfer_leadership{raft::node_id(target)});
  REQUIRE(trio[target].core.as() == raft::role::leader);
  CHECK(tells(election_lines(trio.recorder(first)),
              fmt::format("transfers leadership to n{}", target)));
  CHECK(tells(election_lines(trio.recorder(target)),
              fmt::format("the leader n{} transferred leadership", first)));
}

TEST_CASE("explain: the reason of a refused vote is given") {
  recorded_trio trio;
  const std::uint64_t leader = trio.await_leader();
  const std::uint64_t other = leader % 3 + 1;
  const std::uint64_t voter = 6 - leader - other;
  raft::message m;
  m.from = raft::node_id(other);
  m.to = raft::node_id(voter);
  m.term = trio[voter].core.term().next();
  m.body = raft::vote_request{trio[voter].core.log().last(), true, false};
  trio.give(voter, m);
  CHECK(tells(election_lines(trio.recorder(voter)),
              fmt::format("ignores n{}: it heard from its leader n{}", other, leader)));
  m.body = raft::vote_request{{log_index(1), term_id(1)}, false, true};
  m.term = trio[voter].core.term();
  trio.give(voter, m);
  CHECK(tells(election_lines(trio.recorder(voter)), "is behind this one"));
}

TEST_CASE("explain: a failed write stops a core permanently") {
  recorded_trio trio;
  const std::uint64_t leader = trio.await_leader();
  trio.give(leader, raft::persist_failed{});
  CHECK(tells(election_lines(trio.recorder(leader)),
              "stops permanently and is no longer leader: a write has failed"));
}

}  // namespace cairn::testing
