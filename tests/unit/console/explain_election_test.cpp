// explain(): why the last election was.
#include "tests/unit/console/situations.hpp"

using namespace cairn;
using namespace cairn::console;

TEST_CASE("explain: the election after the leader was killed: who stood, why, who is away") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  add_election(
      seen, "n3",
      fmt::format(R"(term: 3 time_ms: {} cause: "higher-term" leader: "n2")", k_elected_ms + 3));
  *node(seen, "n3")
       .events.insert(
           node(seen, "n3").events.end(),
           from_text<v1::Event>(fmt::format(
               R"(id: 9 time_ms: {} kind: "link" text: "the link to n1 is down: end of file")",
               k_elected_ms - 1'200)));
  check_told(seen, "election", "n2: no-heartbeat");
  check_told(seen, "election", "n2 won.");
  check_told(seen, "election", "n1 is still unreachable: it was marked as failed by n3");
  check_told(seen, "election", "n3 reported at 06:56:58.800: the link to n1 is down: end of file");
}

TEST_CASE("explain: events from before the last contact with the leader are left out") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 600)",
                           k_elected_ms));
  auto& events = node(seen, "n3").events;
  events.insert(events.end(), from_text<v1::Event>(fmt::format(
                                  R"(id: 9 time_ms: {} kind: "link" text: "linked to n1")",
                                  k_elected_ms - 9'000)));
  check_not_told(seen, "election", "linked to n1");
}

TEST_CASE("explain: a reelected leader knows the cause better than a restarted node") {
  auto seen = three_nodes();
  add_election(seen, "n3",
               fmt::format(R"(term: 3 time_ms: {} cause: "start" leader: "n2" candidate: "n3")",
                           k_elected_ms - 900));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "lost-quorum" leader: "n2" previous: "n2"
                              candidate: "n2")",
                           k_elected_ms));
  check_told(seen, "election", "n2: lost-quorum");
  check_not_told(seen, "election", "n3: start");
}

TEST_CASE("explain: a leader whose entries did not get through stepped down") {
  auto seen = three_nodes();
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "transfer" leader: "n2" previous: "n1"
                              candidate: "n2")",
                           k_elected_ms + 1));
  add_election(seen, "n1",
               fmt::format(R"(term: 3 time_ms: {} cause: "commit-stalled" leader: "n2"
                              previous: "n1")",
                           k_elected_ms));
  check_told(seen, "election", "n1: commit-stalled");
  check_told(seen, "election", "n2 won.");
}

TEST_CASE("explain: the link to a leader that was killed had closed") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "link-closed" leader: "n2" previous: "n1"
                              silence_ms: 40 candidate: "n2")",
                           k_elected_ms));
  check_told(seen, "election", "n2: link-closed");
  check_told(seen, "election", "n1 is still unreachable");
}

TEST_CASE("explain: of two that stood, the one that knows who led before says why") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  add_election(seen, "n3", fmt::format(R"(term: 3 time_ms: {} cause: "start")", k_elected_ms - 5));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  check_told(seen, "election", "n2: no-heartbeat");
  // Two that stood: the winner says why, the other is named.
  auto both = three_nodes();
  for (const auto* node_id : {"n3", "n2"}) {
    add_election(both, node_id,
                 fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2"
                                previous: "n1" silence_ms: 700 candidate: "{}")",
                             k_elected_ms - (node_id[1] == '3' ? 9 : 0), node_id));
  }
  check_told(both, "election", "n2: no-heartbeat");
  check_told(both, "election", "n3 was also a candidate in that term, but was not elected.");
}

TEST_CASE("explain: a node that only received a vote request is not a candidate") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  const auto election = [](std::string_view candidate, std::uint64_t silence_ms) {
    return fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                          silence_ms: {} candidate: "{}")",
                       k_elected_ms, silence_ms, candidate);
  };
  add_election(seen, "n2", election("n2", 600));
  add_election(seen, "n3", election("n2", 610));
  check_told(seen, "election", "n2: no-heartbeat");
  check_not_told(seen, "election", "n3 was also");
  // The one that stood is away by now: the other tells of it, not of itself.
  take_away(seen, "n2");
  check_told(seen, "election", "n3: no-heartbeat");
}

TEST_CASE("explain: the former leader is back: its process had ended") {
  auto seen = three_nodes();
  node(seen, "n1").facts.set_started_ms(k_elected_ms + 20'000);
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  check_told(seen, "election", "n1 had stopped; it was started again at 2026-11-23 06:57:20 UTC");
}

TEST_CASE("explain: the former leader never stopped: it was cut off or paused") {
  auto seen = three_nodes();
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  check_told(seen, "election", "it was isolated, paused or too slow.");
}

TEST_CASE("explain: leadership was transferred") {
  auto seen = three_nodes();
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "transfer" leader: "n2" previous: "n1"
                              detail: "n1 asked n2 to take over.")",
                           k_elected_ms));
  check_told(seen, "election", "n2: n1 asked n2 to take over.");
  check_not_told(seen, "election", "still unreachable");
}

TEST_CASE(
    "explain: the latest election has the highest term, and the best informed node reports it") {
  auto seen = three_nodes();
  add_election(seen, "n1",
               fmt::format(R"(term: 2 time_ms: {} cause: "start" leader: "n1")", k_now_ms - 100));
  add_election(seen, "n1",
               fmt::format(R"(term: 3 time_ms: {} cause: "higher-term")", k_elected_ms));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" previous: "n1"
                              silence_ms: 1100)",
                           k_elected_ms + 1));
  check_told(seen, "election", "The latest election was for term 3");
  check_told(seen, "election", "n2: no-heartbeat");
}

TEST_CASE("explain: an election without a winner yet") {
  auto seen = three_nodes();
  for (auto& one : seen.nodes)
    one.raft.clear_leader();
  node(seen, "n2").raft.set_role("candidate");
  node(seen, "n2").raft.set_term(4);
  add_election(
      seen, "n2",
      fmt::format(R"(term: 4 time_ms: {} cause: "no-heartbeat" silence_ms: 1500)", k_now_ms - 200));
  check_told(seen, "election", "It has no winner yet.");
}

TEST_CASE("explain: nobody remembers an election") {
  check_told(three_nodes(), "election", "No node remembers an election");
}

TEST_CASE("explain: many elections within ten minutes are reported, counting each term once") {
  auto seen = three_nodes();
  for (int term = 3; term < 7; ++term) {
    for (const auto* who : {"n1", "n2"}) {
      add_election(
          seen, who,
          fmt::format(R"(term: {} time_ms: {} cause: "higher-term")", term, k_now_ms - 10'000));
    }
  }
  check_told(seen, "election", "There were 4 elections within ten minutes");
}
