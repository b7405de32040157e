// explain(): the cause of the latest election.
#include "tests/unit/console/situations.hpp"

using namespace cairn;
using namespace cairn::console;

TEST_CASE_FIXTURE(
    explained,
    "explain: the election after the leader was killed: candidate, cause and missing node") {
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  add_election(
      seen, "n3",
      fmt::format(R"(term: 3 time_ms: {} cause: "higher-term" leader: "n2")", k_elected_ms + 3));
  node(seen, "n3")
      .events.push_back(from_text<v1::Event>(fmt::format(
          R"(id: 9 time_ms: {} kind: "link" text: "the link to n1 is down: end of file")",
          k_elected_ms - 1'200)));
  show("election");
}

TEST_CASE_FIXTURE(explained,
                  "explain: events from before the last contact with the leader are left out") {
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 600)",
                           k_elected_ms));
  auto& events = node(seen, "n3").events;
  events.insert(events.end(), from_text<v1::Event>(fmt::format(
                                  R"(id: 9 time_ms: {} kind: "link" text: "linked to n1")",
                                  k_elected_ms - 9'000)));
  show("election");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a reelected leader knows the cause better than a restarted node") {
  add_election(seen, "n3",
               fmt::format(R"(term: 3 time_ms: {} cause: "start" leader: "n2" candidate: "n3")",
                           k_elected_ms - 900));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "lost-quorum" leader: "n2" previous: "n2"
                              candidate: "n2")",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: a leader whose entries did not get through stepped down") {
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "transfer" leader: "n2" previous: "n1"
                              candidate: "n2")",
                           k_elected_ms + 1));
  add_election(seen, "n1",
               fmt::format(R"(term: 3 time_ms: {} cause: "commit-stalled" leader: "n2"
                              previous: "n1")",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: the link to a leader that was killed had closed") {
  take_away(seen, "n1");
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "link-closed" leader: "n2" previous: "n1"
                              silence_ms: 40 candidate: "n2")",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(
    explained,
    "explain: of two candidates, the one that knows the previous leader gives the cause") {
  take_away(seen, "n1");
  add_election(seen, "n3", fmt::format(R"(term: 3 time_ms: {} cause: "start")", k_elected_ms - 5));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  show("election");
  // With two candidates, the winner gives the cause and the other is named.
  seen = three_nodes();
  for (const auto* node_id : {"n3", "n2"}) {
    add_election(seen, node_id,
                 fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2"
                                previous: "n1" silence_ms: 700 candidate: "{}")",
                             k_elected_ms - (node_id[1] == '3' ? 9 : 0), node_id));
  }
  show("election");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a node that only received a vote request is not a candidate") {
  take_away(seen, "n1");
  const auto election = [](std::string_view candidate, std::uint64_t silence_ms) {
    return fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                          silence_ms: {} candidate: "{}")",
                       k_elected_ms, silence_ms, candidate);
  };
  add_election(seen, "n2", election("n2", 600));
  add_election(seen, "n3", election("n2", 610));
  show("election");
  // The candidate is now unreachable, so the other node's report is used.
  take_away(seen, "n2");
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: the former leader is back: its process had ended") {
  node(seen, "n1").facts.set_started_ms(k_elected_ms + 20'000);
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: the former leader never stopped: it was cut off or paused") {
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" leader: "n2" previous: "n1"
                              silence_ms: 1230)",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: leadership was transferred") {
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "transfer" leader: "n2" previous: "n1"
                              detail: "n1 asked n2 to take over")",
                           k_elected_ms));
  show("election");
}

TEST_CASE_FIXTURE(
    explained,
    "explain: the latest election has the highest term, and the best informed node reports it") {
  add_election(seen, "n1",
               fmt::format(R"(term: 2 time_ms: {} cause: "start" leader: "n1")", k_now_ms - 100));
  add_election(seen, "n1",
               fmt::format(R"(term: 3 time_ms: {} cause: "higher-term")", k_elected_ms));
  add_election(seen, "n2",
               fmt::format(R"(term: 3 time_ms: {} cause: "no-heartbeat" previous: "n1"
                              silence_ms: 1100)",
                           k_elected_ms + 1));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: an election without a winner yet") {
  for (auto& one : seen.nodes)
    one.raft.clear_leader();
  node(seen, "n2").raft.set_role("candidate");
  node(seen, "n2").raft.set_term(4);
  add_election(
      seen, "n2",
      fmt::format(R"(term: 4 time_ms: {} cause: "no-heartbeat" silence_ms: 1500)", k_now_ms - 200));
  show("election");
}

TEST_CASE_FIXTURE(explained, "explain: no node remembers an election") {
  show("election");
}

TEST_CASE_FIXTURE(
    explained, "explain: many elections within ten minutes are reported, counting each term once") {
  for (int term = 3; term < 7; ++term) {
    for (const auto* who : {"n1", "n2"}) {
      add_election(
          seen, who,
          fmt::format(R"(term: {} time_ms: {} cause: "higher-term")", term, k_now_ms - 10'000));
    }
  }
  show("election");
}
