// explain(): each situation that an operator may be in, and what is said about it.
#include "net/explain/explain_trace.hpp"
#include "tests/unit/console/situations.hpp"

using namespace cairn;
using namespace cairn::console;

TEST_CASE("explain: a link that loses large packets is named, with any leader") {
  auto seen = three_nodes();
  auto& link = *node(seen, "n1").raft.mutable_peers(0);  // to n2
  link.set_last_contact_ms(40);
  check_not_told(seen, "replicas", "Large messages");
  link.set_stuck_ms(4'000);
  check_told(seen, "replicas", "Large messages from n1 to n2 have not arrived");
}

TEST_CASE("explain: all is well: who leads, since when, in contact with whom") {
  const auto seen = three_nodes();
  CHECK(told(seen, "leader") ==
        "n2 has been the leader since 2026-11-23 06:57:00 UTC (3 min ago), in term 3. It is in "
        "contact with 3 of 3 voters, including itself.\n");
  check_told(seen, "replicas", "n1 and n3 keep up with n2");
  check_told(seen, "writes", "n1, n2 and n3 accept appends (n1 and n3 forward them to n2).");
  CHECK(told(seen, "nodes") == "");
  CHECK(!anything_bad(seen));
}

TEST_CASE("explain: a single node is the only replica") {
  auto seen = three_nodes();
  seen.nodes.erase(seen.nodes.begin());
  seen.nodes.pop_back();
  seen.nodes[0].raft.clear_peers();
  check_told(seen, "leader", "n2 has been the leader");
  check_told(seen, "leader", "1 of 1 voters");
  check_told(seen, "replicas", "n2 is the only replica");
  check_told(seen, "writes", "n2 accepts appends.");
  CHECK(!anything_bad(seen));
}

TEST_CASE("explain: no leader, because two of three are down: which, since when, what to do") {
  auto seen = three_nodes();
  take_away(seen, "n2");
  take_away(seen, "n3", false);
  auto& alone = node(seen, "n1").raft;
  alone.clear_leader();
  alone.set_role("pre-candidate");
  check_told(seen, "leader",
             "There is no leader: an election needs 2 of 3 voters, but only n1 answers.");
  check_told(seen, "leader",
             "n2 is unreachable: it was marked as failed by n3 at 2026-11-23 06:57:10 UTC (2 min "
             "50 s ago).");
  check_told(seen, "leader", "n3 is unreachable: n3 is not linked to n1.");
  check_told(seen, "leader", "Start n2 or n3.");
  check_told(seen, "writes", "No leader answers");
  CHECK(anything_bad(seen));
}

TEST_CASE("explain: no leader although all answer: who stands") {
  auto seen = three_nodes();
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  node(seen, "n3").raft.set_role("candidate");
  node(seen, "n3").raft.set_term(4);
  node(seen, "n3").raft.set_since_ms(k_now_ms - 300);
  check_told(seen, "leader", "There is no leader, although 3 of 3 voters answer");
  check_told(seen, "leader",
             "n3 has been a candidate in term 4 since 2026-11-23 06:59:59 UTC (300 ms ago).");
}

TEST_CASE("explain: no leader and no candidate yet: try again") {
  auto seen = three_nodes();
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  check_told(seen, "leader", "an election should start within the election timeout");
}

TEST_CASE("explain: no leader, because voters that run have no link to each other") {
  auto seen = three_nodes();
  take_away(seen, "n2");
  for (const auto* name : {"n1", "n3"}) {
    auto& raft = node(seen, name).raft;
    raft.clear_leader();
    for (auto& peer : *raft.mutable_peers())
      peer.set_linked(false);
  }
  check_told(seen, "leader", "n1 and n3 are running but have no link to each other");
  check_not_told(seen, "leader", "n3 and n1 are running");
}

TEST_CASE("explain: no leader, because a voter is fenced and another's disk is full") {
  auto seen = three_nodes();
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  node(seen, "n1").raft.set_fenced(true);
  node(seen, "n1").raft.set_fence_reason("sync failed: Input/output error");
  node(seen, "n3").raft.set_disk_full(true);
  node(seen, "n3").raft.set_disk_full_reason("no room for 4 KiB");
  check_told(seen, "leader",
             "n1 cannot take part, because its log is fenced: sync failed: Input/output error.");
  check_told(seen, "leader", "n3 cannot vote, because its disk is full");
}

TEST_CASE("explain: nodes that have joined no cluster have no log yet") {
  situation seen;
  seen.now_ms = k_now_ms;
  node_view alone;
  alone.node = "n1";
  alone.no_raft = error{errc::unavailable, "not a member of any cluster"};
  alone.facts.add_unready("waits to be let in by 127.0.0.1:7081");
  seen.nodes.push_back(alone);
  check_told(seen, "leader", "None of the nodes that answer belongs to a cluster yet");
  check_told(seen, "writes",
             "n1 refuses appends: it is not a member of a cluster yet: waits to be let in by "
             "127.0.0.1:7081.");
  check_told(seen, "nodes", "n1 is not ready: waits to be let in");
}

TEST_CASE("explain: the others follow a leader that the console does not reach") {
  auto seen = three_nodes();
  take_away(seen, "n2", false);
  check_told(
      seen, "leader",
      "n1 and n3 follow n2 in term 3, but n2 does not answer the console (n2 is not linked to n1). "
      "n1 last heard from it 40 ms ago.");
  check_not_told(seen, "leader", "soon");
}

TEST_CASE("explain: followers of a leader that has gone silent will elect") {
  auto seen = three_nodes();
  take_away(seen, "n2", false);
  node(seen, "n1").raft.set_last_contact_ms(1'400);
  check_told(seen, "leader", "An election will start soon.");
}

TEST_CASE("explain: of two nodes that consider themselves leaders the higher term wins") {
  auto seen = three_nodes();
  node(seen, "n1").raft.set_role("leader");
  node(seen, "n1").raft.set_term(2);
  check_told(seen, "leader", "n2 has been the leader");
  check_told(seen, "leader", "n1 still considers itself the leader, in term 2.");
}

TEST_CASE("explain: a leader of an old term does not lead when others follow a newer one") {
  auto seen = three_nodes();
  node(seen, "n2").raft.set_term(2);
  take_away(seen, "n1", false);
  auto& third = node(seen, "n3").raft;
  third.set_leader("n1");
  third.set_term(3);
  CHECK(leader_in(seen) == nullptr);
  check_told(seen, "leader", "n3 follows n1 in term 3, but n1 does not answer the console");
}

TEST_CASE("explain: a follower that has not heard of the leader yet is named") {
  auto seen = three_nodes();
  node(seen, "n3").raft.clear_leader();
  node(seen, "n3").raft.set_term(2);
  check_told(
      seen, "leader",
      "n3 does not know the new leader yet: it is a follower in term 2 and knows no leader.");
}

TEST_CASE("explain: a leader without a majority commits nothing") {
  auto seen = three_nodes();
  for (auto& peer : *node(seen, "n2").raft.mutable_peers()) {
    peer.set_active(false);
    peer.set_last_contact_ms(1'500);
  }
  check_told(seen, "leader", "in contact with 1 of 3 voters");
  check_told(seen, "leader", "That is not a majority: n2 cannot commit anything");
  CHECK(anything_bad(seen));
}

TEST_CASE("explain: a replica is behind because it is unreachable") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_match_index(40);
  peer.set_last_contact_ms(180'000);
  peer.set_active(false);
  check_told(seen, "replicas", "n1 is unreachable: it was marked as failed by n3");
  check_told(seen, "replicas",
             "last contact 3 min ago. It is 60 entries behind and will catch up when it returns.");
  check_told(seen, "replicas", "n3 keeps up with n2");
  check_told(seen, "replicas", "if another node fails");
}

TEST_CASE("explain: an unreachable replica that misses one entry, and one that misses none") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  peer_of_leader(seen, "n1").set_last_contact_ms(180'000);
  peer_of_leader(seen, "n1").set_match_index(99);
  check_told(seen, "replicas", "It is 1 entry behind");
  peer_of_leader(seen, "n1").set_match_index(100);
  check_told(seen, "replicas", "It has all entries so far");
}

TEST_CASE("explain: a replica marked as failed is unreachable even after a recent contact") {
  auto seen = three_nodes();
  take_away(seen, "n1");
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_state("probe");
  peer.set_match_index(40);
  peer.set_last_contact_ms(0);
  check_told(seen, "replicas", "n1 is unreachable");
  check_not_told(seen, "replicas", "searching");
}

TEST_CASE("explain: a replica runs, and the leader hears nothing from it") {
  auto seen = three_nodes();
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_last_contact_ms(5'000);
  peer.set_linked(false);
  check_told(
      seen, "replicas",
      "n1 is running, but n2 has no contact with it (last contact 5.0 s ago, no link). It has all "
      "entries so far. Check the network between them.");
}

TEST_CASE("explain: a replica catches up: how much is left") {
  auto seen = three_nodes();
  node(seen, "n2").raft.set_last_index(50'000);
  peer_of_leader(seen, "n3").set_match_index(50'000);
  peer_of_leader(seen, "n1").set_in_flight_bytes(1 << 20);
  node(seen, "n2").log = from_text<v1::LogState>("size_bytes: 104857600");
  node(seen, "n1").log = from_text<v1::LogState>("size_bytes: 41943040");
  check_told(seen, "replicas",
             "n1 is 49,900 entries behind and catching up: 1.0 MiB in flight, 60.0 MiB left.");
  CHECK(lagging_in(seen) == std::vector<std::string>{"n1"});
  check_not_told(seen, "replicas", "if another node fails");
}

TEST_CASE("explain: what is left is not guessed where the logs begin at different places") {
  auto seen = three_nodes();
  node(seen, "n2").raft.set_last_index(50'000);
  node(seen, "n2").log = from_text<v1::LogState>("size_bytes: 104857600 lowest_offset: 5");
  node(seen, "n1").log = from_text<v1::LogState>("size_bytes: 41943040");
  check_told(seen, "replicas", "catching up");
  check_not_told(seen, "replicas", "left");
}

TEST_CASE("explain: some entries on their way under load are not behind") {
  auto seen = three_nodes();
  node(seen, "n2").raft.set_last_index(300);
  check_told(seen, "replicas", "n1 and n3 keep up with n2");
}

TEST_CASE("explain: a replica is behind, because its disk is full, or because it is fenced") {
  auto seen = three_nodes();
  node(seen, "n2").raft.set_last_index(5'000);
  peer_of_leader(seen, "n3").set_match_index(5'000);
  node(seen, "n1").raft.set_disk_full(true);
  node(seen, "n1").raft.set_disk_full_reason("12 KiB free, 4 MiB needed");
  check_told(seen, "replicas",
             "n1 is 4,900 entries behind: its disk is full (12 KiB free, 4 MiB needed). Free some "
             "space; no restart is needed.");
  check_told(seen, "writes", "n1 refuses appends: its disk is full: 12 KiB free, 4 MiB needed.");
  node(seen, "n1").raft.set_fenced(true);
  node(seen, "n1").raft.set_fence_reason("sync failed");
  check_told(seen, "replicas", "its log is fenced (sync failed). Fix the cause, then restart it.");
  check_told(seen, "writes", "n1 refuses appends: its log is fenced: sync failed.");
  check_told(seen, "writes", "n2 and n3 accept appends");
}

TEST_CASE("explain: a replica gets a snapshot, or is probed") {
  auto seen = three_nodes();
  peer_of_leader(seen, "n1").set_state("snapshot");
  peer_of_leader(seen, "n3").set_state("probe");
  peer_of_leader(seen, "n3").set_match_index(1);
  check_told(seen, "replicas", "n2 is sending a snapshot");
  check_told(seen, "replicas",
             "n3 is 99 entries behind: n2 is searching for the last entry that both logs share.");
}

TEST_CASE("explain: a new leader does not know the progress of an unreachable replica") {
  auto seen = three_nodes();
  take_away(seen, "n3");
  auto& peer = peer_of_leader(seen, "n3");
  peer.set_state("probe");
  peer.set_match_index(0);
  peer.set_active(true);  // as all are when a term begins
  peer.set_last_contact_ms(std::numeric_limits<std::uint64_t>::max());
  check_told(seen, "replicas", "It has not reported its progress yet");
  check_not_told(seen, "replicas", "behind");
  check_told(seen, "leader", "in contact with 2 of 3 voters");
}

TEST_CASE("explain: a learner is not a voter yet") {
  auto seen = three_nodes();
  peer_of_leader(seen, "n3").set_role("learner");
  check_told(seen, "replicas", "n3 is a learner: it becomes a voter once it has caught up.");
  check_told(seen, "leader", "2 of 2 voters");
}

TEST_CASE("explain: without a leader the state of each log is listed") {
  auto seen = three_nodes();
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  take_away(seen, "n2");
  CHECK(told(seen, "replicas") ==
        "Without a leader it is unknown which replicas are behind. Their logs: n1 up to entry 100 "
        "(committed 100), n3 up to entry 100 (committed 100).\n");
}

TEST_CASE("explain: the leader's queue is full") {
  auto seen = three_nodes();
  auto& raft = node(seen, "n2").raft;
  raft.set_queued_bytes(64 << 20);
  raft.set_queued_bytes_max(64 << 20);
  raft.set_waiting_appends(640);
  check_told(seen, "writes",
             "n2 refuses appends: its queue is full (64.0 MiB of 64.0 MiB waiting to be written)");
  check_told(seen, "writes", "The leader's queue holds 640 appends");
}

TEST_CASE("explain: a node's own reasons for refusing appends are shown") {
  auto seen = three_nodes();
  node(seen, "n1").raft.set_refuses("the leader is being changed");
  node(seen, "n3").facts.add_unready("is shutting down");
  check_told(seen, "writes", "n1 refuses appends: the leader is being changed.");
  check_told(seen, "writes", "n3 refuses appends: is shutting down.");
  check_told(seen, "nodes", "n3 is not ready: is shutting down.");
}

TEST_CASE("explain: silent nodes, full disks and recent faults are reported") {
  auto seen = three_nodes();
  take_away(seen, "n3");
  auto& first = node(seen, "n1");
  first.facts.set_disk_bytes(100ULL << 30);
  first.facts.set_disk_free_bytes(1ULL << 30);
  first.events.push_back(from_text<v1::Event>(
      fmt::format(R"(time_ms: {} kind: "backpressure" severity: "warning" text: "queue full")",
                  k_now_ms - 60'000)));
  first.events.push_back(from_text<v1::Event>(fmt::format(
      R"(time_ms: {} kind: "fault" severity: "error" text: "old fault")", k_now_ms - 6'000'000)));
  check_told(seen, "nodes", "n3 is unreachable: it was marked as failed by n3");
  check_told(seen, "nodes", "n1 has only 1.0 GiB of free disk space.");
  check_told(seen, "nodes", "n1, 1 min ago: queue full");
  check_not_told(seen, "nodes", "old fault");
}

TEST_CASE("explain: empty answers are tolerated") {
  situation nothing;
  CHECK(!explain(nothing).empty());
  situation empty_answers;
  empty_answers.nodes.resize(3);
  CHECK(!explain(empty_answers).empty());
}

TEST_CASE("explain: the headline follows a failover") {
  auto seen = three_nodes();
  const auto said = [&] { return headline(seen, explain(seen)); };
  CHECK(said() == "n2 leads, n1 and n3 follow.");
  take_away(seen, "n2");
  CHECK(said() == "n2 is unreachable.");
  for (const auto* name : {"n1", "n3"})
    node(seen, name).raft.clear_leader();
  CHECK(said() == "n2 is unreachable. n1 and n3 are electing a leader.");
  take_away(seen, "n3");
  CHECK(said() == "Appends fail: there is no leader.");
}

TEST_CASE("explain: an append waits for the disk that completes the majority") {
  auto trace = from_text<v1::Trace>(R"(leader: "n1" total_ns: 1000
    steps { node: "n1" actor: "log" what: "synced" took_ns: 400 }
    steps { node: "n2" what: "written, synced and acknowledged" took_ns: 900 }
    steps { node: "n3" what: "written, synced and acknowledged" took_ns: 600 }
    steps { node: "n1" what: "committed" at_ns: 700 })");
  CHECK(longest_wait(trace) == &trace.steps(2));
  CHECK_FALSE(waited_for(trace, trace.steps(0)));
  trace.mutable_steps(0)->set_took_ns(650);
  CHECK(longest_wait(trace) == &trace.steps(0));
}
