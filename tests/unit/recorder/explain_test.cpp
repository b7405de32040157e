// The expected sentences are in expected/elections.txt.
#include "tests/support/paths.hpp"
#include "tests/support/transcript.hpp"
#include "tests/unit/recorder/recorded_trio.hpp"

namespace cairn::testing {
namespace {

std::string named(raft::node_id node) {
  return fmt::format("n{}", node.value());
}

struct explained_trio {
  /// Replays the recording of a node, and keeps what is said about elections.
  void show(std::uint64_t node) {
    out.add(fmt::format("n{}:", node));
    const auto dump = dump_of(trio.recorder(node));
    actors::replay run(dump);
    while (run.next() != nullptr) {
      const actors::replay_step step = run.step();
      for (const auto& change : actors::explain(step, dump.head.identity.core, named)) {
        if (change.topic == actors::change_topic::election) out.add("  " + change.text);
      }
    }
  }

  recorded_trio trio;
  transcript out{cairn::testing::source_path("tests/unit/recorder/expected/elections.txt")};
};

}  // namespace

TEST_CASE_FIXTURE(explained_trio,
                  "explain: the new leader's recording says why the old one was replaced") {
  const std::uint64_t first = trio.await_leader();
  trio.tick(10);
  trio.down.insert(first);
  const std::uint64_t second = trio.await_leader();
  REQUIRE(second != first);
  const std::uint64_t third = 6 - first - second;
  show(second);
  show(third);
}

TEST_CASE_FIXTURE(explained_trio,
                  "explain: a message is named with the article that goes with it") {
  const std::uint64_t first = trio.await_leader();
  const std::uint64_t second = first % 3 + 1;
  const std::uint64_t third = second % 3 + 1;
  // The first message of a new term that the third node receives.
  raft::message m;
  m.from = raft::node_id(second);
  m.to = raft::node_id(third);
  m.term = term_id(trio[third].core.term().value() + 1);
  m.body = raft::append_request{};
  trio.give(third, std::move(m));
  show(third);
}

TEST_CASE_FIXTURE(explained_trio, "explain: a leader without answers names the silent nodes") {
  const std::uint64_t leader = trio.await_leader();
  for (std::uint64_t n = 1; n <= 3; ++n) {
    if (n != leader) trio.down.insert(n);
  }
  trio.tick(80);
  REQUIRE(trio[leader].core.as() != raft::role::leader);
  show(leader);
}

TEST_CASE_FIXTURE(explained_trio, "explain: both recordings show a transfer of leadership") {
  const std::uint64_t first = trio.await_leader();
  const std::uint64_t target = first % 3 + 1;
  trio.give(first, raft::transfer_leadership{raft::node_id(target)});
  REQUIRE(trio[target].core.as() == raft::role::leader);
  show(first);
  show(target);
}

TEST_CASE_FIXTURE(explained_trio, "explain: the reason of a refused vote is given") {
  const std::uint64_t leader = trio.await_leader();
  const std::uint64_t other = leader % 3 + 1;
  const std::uint64_t voter = 6 - leader - other;
  raft::message m;
  m.from = raft::node_id(other);
  m.to = raft::node_id(voter);
  m.term = trio[voter].core.term().next();
  m.body = raft::vote_request{trio[voter].core.log().last(), true, false};
  trio.give(voter, m);
  m.body = raft::vote_request{{log_index(1), term_id(1)}, false, true};
  m.term = trio[voter].core.term();
  trio.give(voter, m);
  show(voter);
}

TEST_CASE_FIXTURE(explained_trio, "explain: a failed write stops a core permanently") {
  const std::uint64_t leader = trio.await_leader();
  trio.give(leader, raft::persist_failed{});
  show(leader);
}

}  // namespace cairn::testing
