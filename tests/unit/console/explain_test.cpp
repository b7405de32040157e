// explain(): one test for each state of a cluster.
#include "net/explain/explain_trace.hpp"
#include "tests/unit/console/situations.hpp"

#include <algorithm>

using namespace cairn;
using namespace cairn::console;

TEST_CASE_FIXTURE(explained, "explain: a link that loses large packets is named, with any leader") {
  auto& link = *node(seen, "n1").raft.mutable_peers(0);  // to n2
  link.set_last_contact_ms(40);
  show("replicas");
  link.set_stuck_ms(4'000);
  show("replicas");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a healthy cluster: the leader, since when, and its contacts") {
  show("leader");
  show("replicas");
  show("writes");
  show("nodes");
  CHECK(!anything_bad(seen));
}

TEST_CASE_FIXTURE(explained, "explain: a single node is the only replica") {
  seen.nodes.erase(seen.nodes.begin());
  seen.nodes.pop_back();
  seen.nodes[0].raft.clear_peers();
  show("leader");
  show("replicas");
  show("writes");
  CHECK(!anything_bad(seen));
}

TEST_CASE_FIXTURE(
    explained, "explain: no leader, because two of three are down: which, since when, what to do") {
  take_away(seen, "n2");
  take_away(seen, "n3", false);
  auto& alone = node(seen, "n1").raft;
  alone.clear_leader();
  alone.set_role("pre-candidate");
  show("leader");
  show("writes");
  CHECK(anything_bad(seen));
}

TEST_CASE_FIXTURE(explained,
                  "explain: no leader although all nodes answer: the candidate is named") {
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  node(seen, "n3").raft.set_role("candidate");
  node(seen, "n3").raft.set_term(4);
  node(seen, "n3").raft.set_since_ms(k_now_ms - 300);
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: no leader and no candidate yet: try again") {
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  show("leader");
}

TEST_CASE_FIXTURE(explained,
                  "explain: no leader, because voters that run have no link to each other") {
  take_away(seen, "n2");
  for (const auto* name : {"n1", "n3"}) {
    auto& raft = node(seen, name).raft;
    raft.clear_leader();
    for (auto& peer : *raft.mutable_peers())
      peer.set_linked(false);
  }
  show("leader");
}

TEST_CASE_FIXTURE(explained,
                  "explain: no leader, because a voter is fenced and another's disk is full") {
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  node(seen, "n1").raft.set_fenced(true);
  node(seen, "n1").raft.set_fence_reason("sync failed: Input/output error");
  node(seen, "n3").raft.set_disk_full(true);
  node(seen, "n3").raft.set_disk_full_reason("no room for 4 KiB");
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: nodes that have joined no cluster have no log yet") {
  seen = {};
  seen.now_ms = k_now_ms;
  node_view alone;
  alone.node = "n1";
  alone.no_raft = error{errc::unavailable, "not a member of any cluster"};
  alone.facts.add_unready("waits to be let in by 127.0.0.1:7081");
  seen.nodes.push_back(alone);
  show("leader");
  show("writes");
  show("nodes");
}

TEST_CASE_FIXTURE(explained,
                  "explain: the others follow a leader that the console does not reach") {
  take_away(seen, "n2", false);
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: followers of a leader that has gone silent will elect") {
  take_away(seen, "n2", false);
  node(seen, "n1").raft.set_last_contact_ms(1'400);
  show("leader");
}

TEST_CASE_FIXTURE(explained,
                  "explain: of two nodes that consider themselves leaders the higher term wins") {
  node(seen, "n1").raft.set_role("leader");
  node(seen, "n1").raft.set_term(2);
  show("leader");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a leader of an old term does not lead when others follow a newer one") {
  node(seen, "n2").raft.set_term(2);
  take_away(seen, "n1", false);
  auto& third = node(seen, "n3").raft;
  third.set_leader("n1");
  third.set_term(3);
  CHECK(leader_in(seen) == nullptr);
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: a follower that has not heard of the leader yet is named") {
  node(seen, "n3").raft.clear_leader();
  node(seen, "n3").raft.set_term(2);
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: a leader without a majority commits nothing") {
  for (auto& peer : *node(seen, "n2").raft.mutable_peers()) {
    peer.set_active(false);
    peer.set_last_contact_ms(1'500);
  }
  show("leader");
  CHECK(anything_bad(seen));
}

TEST_CASE_FIXTURE(explained, "explain: a replica is behind because it is unreachable") {
  take_away(seen, "n1");
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_match_index(40);
  peer.set_last_contact_ms(180'000);
  peer.set_active(false);
  show("replicas");
}

TEST_CASE_FIXTURE(
    explained, "explain: an unreachable replica that misses one entry, and one that misses none") {
  take_away(seen, "n1");
  peer_of_leader(seen, "n1").set_last_contact_ms(180'000);
  peer_of_leader(seen, "n1").set_match_index(99);
  show("replicas");
  peer_of_leader(seen, "n1").set_match_index(100);
  show("replicas");
}

TEST_CASE_FIXTURE(
    explained, "explain: a replica marked as failed is unreachable even after a recent contact") {
  take_away(seen, "n1");
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_state("probe");
  peer.set_match_index(40);
  peer.set_last_contact_ms(0);
  show("replicas");
}

TEST_CASE_FIXTURE(explained, "explain: a replica lacks its data only while that is the last news") {
  take_away(seen, "n1");
  peer_of_leader(seen, "n1").set_last_contact_ms(180'000);
  auto& events = node(seen, "n2").events;
  const auto refuse = [&](const char* address) {
    events.push_back(from_text<v1::Event>(fmt::format(
        R"(kind: "fault" text: "a member with another data directory, at a:1. If"
           fields {{ key: "node" value: "n1" }} fields {{ key: "address" value: "{}" }})",
        address)));
  };
  const auto is_told = [&] {
    return std::ranges::any_of(
        explain(seen), [](const finding& one) { return one.advice.contains("cluster remove n1"); });
  };
  refuse("b:1");
  CHECK_FALSE(is_told());
  refuse("a:1");
  show("replicas");
  CHECK(is_told());
  const auto link = [&](const char* state, std::int64_t ago_ms) {
    events.push_back(from_text<v1::Event>(fmt::format(
        R"(kind: "link" time_ms: {} fields {{ key: "node" value: "n1" }}
           fields {{ key: "state" value: "{}" }})",
        k_now_ms - ago_ms, state)));
  };
  link("up", 300'000);  // another refused start
  link("down", 299'900);
  CHECK(is_told());
  link("up", 240'000);
  CHECK_FALSE(is_told());
  link("down", 180'000);
  CHECK_FALSE(is_told());
}

TEST_CASE_FIXTURE(explained, "explain: a replica runs, and the leader hears nothing from it") {
  auto& peer = peer_of_leader(seen, "n1");
  peer.set_last_contact_ms(5'000);
  peer.set_linked(false);
  show("replicas");
}

TEST_CASE_FIXTURE(explained, "explain: a replica catches up: how much is left") {
  node(seen, "n2").raft.set_last_index(50'000);
  peer_of_leader(seen, "n3").set_match_index(50'000);
  peer_of_leader(seen, "n1").set_in_flight_bytes(1 << 20);
  node(seen, "n2").log = from_text<v1::LogState>("size_bytes: 104857600");
  node(seen, "n1").log = from_text<v1::LogState>("size_bytes: 41943040");
  show("replicas");
  CHECK(lagging_in(seen) == std::vector<std::string>{"n1"});
  show("replicas");
}

TEST_CASE_FIXTURE(explained,
                  "explain: what is left is not guessed where the logs begin at different places") {
  node(seen, "n2").raft.set_last_index(50'000);
  node(seen, "n2").log = from_text<v1::LogState>("size_bytes: 104857600 lowest_offset: 5");
  node(seen, "n1").log = from_text<v1::LogState>("size_bytes: 41943040");
  show("replicas");
}

TEST_CASE_FIXTURE(explained, "explain: entries in flight under load do not count as lag") {
  node(seen, "n2").raft.set_last_index(300);
  show("replicas");
}

TEST_CASE_FIXTURE(
    explained, "explain: a replica is behind, because its disk is full, or because it is fenced") {
  node(seen, "n2").raft.set_last_index(5'000);
  peer_of_leader(seen, "n3").set_match_index(5'000);
  node(seen, "n1").raft.set_disk_full(true);
  node(seen, "n1").raft.set_disk_full_reason("12 KiB free, 4 MiB needed");
  show("replicas");
  show("writes");
  node(seen, "n1").raft.set_fenced(true);
  node(seen, "n1").raft.set_fence_reason("sync failed");
  show("replicas");
  show("writes");
}

TEST_CASE_FIXTURE(explained, "explain: a replica gets a snapshot, or is probed") {
  peer_of_leader(seen, "n1").set_state("snapshot");
  peer_of_leader(seen, "n3").set_state("probe");
  peer_of_leader(seen, "n3").set_match_index(1);
  show("replicas");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a new leader does not know the progress of an unreachable replica") {
  take_away(seen, "n3");
  auto& peer = peer_of_leader(seen, "n3");
  peer.set_state("probe");
  peer.set_match_index(0);
  peer.set_active(true);  // as all are when a term begins
  peer.set_last_contact_ms(std::numeric_limits<std::uint64_t>::max());
  show("replicas");
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: a learner is not a voter yet") {
  peer_of_leader(seen, "n3").set_role("learner");
  show("replicas");
  show("leader");
}

TEST_CASE_FIXTURE(explained, "explain: a standby is a problem only above a minute of lag") {
  auto& peer = peer_of_leader(seen, "n3");
  peer.set_role("learner");
  peer.set_standby(true);
  peer.set_match_index(1);
  peer.set_lag_ms(60'000);
  CHECK(!anything_bad(seen));
  peer.set_lag_ms(60'001);
  CHECK(anything_bad(seen));
}

TEST_CASE_FIXTURE(explained, "explain: without a leader the state of each log is listed") {
  for (auto& one : seen.nodes) {
    one.raft.set_role("follower");
    one.raft.clear_leader();
  }
  take_away(seen, "n2");
  show("replicas");
}

TEST_CASE_FIXTURE(explained, "explain: the leader's queue is full") {
  auto& raft = node(seen, "n2").raft;
  raft.set_queued_bytes(64 << 20);
  raft.set_queued_bytes_max(64 << 20);
  raft.set_waiting_appends(640);
  show("writes");
}

TEST_CASE_FIXTURE(explained, "explain: a node's own reasons for refusing appends are shown") {
  node(seen, "n1").raft.set_refuses("the leader is being changed");
  node(seen, "n3").facts.add_unready("is shutting down");
  show("writes");
  show("nodes");
}

TEST_CASE_FIXTURE(explained, "explain: silent nodes, full disks and recent faults are reported") {
  take_away(seen, "n3");
  auto& first = node(seen, "n1");
  first.facts.set_disk_bytes(100ULL << 30);
  first.facts.set_disk_free_bytes(1ULL << 30);
  first.events.push_back(from_text<v1::Event>(
      fmt::format(R"(time_ms: {} kind: "backpressure" severity: "warning" text: "queue full")",
                  k_now_ms - 60'000)));
  first.events.push_back(from_text<v1::Event>(fmt::format(
      R"(time_ms: {} kind: "fault" severity: "error" text: "old fault")", k_now_ms - 6'000'000)));
  show("nodes");
}

TEST_CASE_FIXTURE(explained, "explain: a state near its budget, and unequal memory") {
  const auto give = [this](std::uint64_t state_mib, std::uint64_t third_mib) {
    for (auto& one : seen.nodes) {
      one.facts.set_memory_bytes_max((one.node == "n3" ? third_mib : 512) << 20U);
      one.facts.set_state_bytes(state_mib << 20U);
      one.facts.set_state_bytes_max(320ULL << 20U);
    }
    show("nodes");
  };
  give(280, 540);
  give(300, 2048);
  CHECK(!anything_bad(seen));
  give(320, 512);
  CHECK(anything_bad(seen));
}

TEST_CASE_FIXTURE(explained,
                  "explain: subscriptions that need attention, as the leader sees them") {
  const auto health = from_text<v1::SubscriptionHealth>(R"(count: 9
    expiring { worst { name: "mailer" lag_ms: 3300000 retention_ms: 3600000 } more: 2 }
    blocked { worst { name: "billing" } }
    parked { worst { name: "billing" parked: 100000 } worst { name: "mailer" parked: 1 }
             more: 1 })");
  *node(seen, "n1").facts.mutable_subscriptions() = health;
  CHECK_FALSE(anything_bad(seen));
  v1::SubscriptionHealth& known = *node(seen, "n2").facts.mutable_subscriptions();
  *known.mutable_parked() = health.parked();
  CHECK_FALSE(anything_bad(seen));
  known = health;
  out.add(headline(seen, explain(seen)));
  show("subscriptions");
}

TEST_CASE("explain: the oldest open transaction gets advice once it is old") {
  situation seen = three_nodes();
  auto& health = *node(seen, "n2").facts.mutable_transactions();
  std::vector<finding> found;
  explain_transactions(seen, found);
  CHECK(found.empty());
  health =
      from_text<v1::TransactionHealth>(R"(open: 2 oldest: "x" age_ms: 850 timeout_ms: 180000)");
  explain_transactions(seen, found);
  health.set_age_ms(47'000);
  explain_transactions(seen, found);
  REQUIRE(found.size() == 2);
  CHECK(found[0].how == weight::good);
  CHECK(found[0].text ==
        "The oldest open transaction, x, began 850 ms ago and has a timeout of 3 min.");
  CHECK(found[1].how == weight::note);
  CHECK(found[1].advice == "Restart its producer, or run 'cairn transactions abort x'.");
}

TEST_CASE("explain: empty answers are tolerated") {
  situation nothing;
  CHECK(!explain(nothing).empty());
  situation empty_answers;
  empty_answers.nodes.resize(3);
  CHECK(!explain(empty_answers).empty());
}

TEST_CASE_FIXTURE(explained, "explain: the headline follows a failover") {
  const auto show_headline = [&] { out.add(headline(seen, explain(seen))); };
  show_headline();
  take_away(seen, "n2");
  show_headline();
  for (const auto* name : {"n1", "n3"})
    node(seen, name).raft.clear_leader();
  show_headline();
  take_away(seen, "n3");
  show_headline();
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
  trace.mutable_steps(0)->set_took_ns(950);  // the followers have committed it alone
  CHECK(headline(trace).ends_with("95 % of it was waiting for the disk of n1."));
}

TEST_CASE_FIXTURE(explained, "explain: a follower lags by time, however few entries it lacks") {
  v1::RaftPeer& peer = peer_of_leader(seen, "n3");
  peer.set_match_index(peer.match_index() - 30);
  peer.set_lag_ms(200);
  CHECK(!anything_bad(seen));
  peer.set_lag_ms(4'000);
  peer.set_lag_grows(true);
  show("replicas");
}

TEST_CASE_FIXTURE(explained,
                  "explain: a slow disk, a slow link and the heaviest client are named") {
  for (node_view& one : seen.nodes) {
    one.raft.set_recent_syncs(50);
    one.raft.set_recent_sync_us(one.node == "n3" ? 150'000 : 900);
  }
  show("nodes");
  for (node_view& one : seen.nodes) {
    one.raft.set_recent_sync_us(120'000);
    one.raft.set_recent_sync_bytes(12'000'000);
  }
  CHECK(!anything_bad(seen));
  peer_of_leader(seen, "n3").set_round_trip_us(40'000);
  show("replicas");
  node(seen, "n1").facts = from_text<v1::NodeFacts>(R"(cluster_id: "c"
    clients { subject: "shop" protocol: "http" bytes_per_second: 1000000 }
    clients { subject: "etl" protocol: "kafka" bytes_per_second: 9000000 })");
  show("writes");
}
