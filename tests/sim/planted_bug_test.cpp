// Real systems have shipped these bugs (the numbers are those of docs/internals/known_bugs.md).
// Each is planted in turn, in a swarm that favours its circumstances, and must be seen.

#include "storage/base/planted_bug.hpp"

#include "apps/sim/run.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace cairn::testing {
namespace {

// Far more than any bug needs, because every change of the product gives each seed another run.
constexpr std::uint64_t k_seeds_max = 1000;

// The failure must be a violated invariant, not a fault of the simulation.
void must_be_found(int bug, const sim::swarm_tweak& tweak) {
  planted_bug_number = bug;
  std::string found;
  for (std::uint64_t seed = 1; seed <= k_seeds_max && found.empty(); ++seed) {
    const sim::seed_result result = sim::run_seed(seed, 0, tweak);
    if (result.ok() || result.report.broken.find("liveness") != std::string::npos) continue;
    found = fmt::format("bug {}, seed {}: {}", bug, seed, result.report.broken);
    // Without the bug the same run is clean, so what was found is the bug.
    planted_bug_number = 0;
    const sim::seed_result clean = sim::run_seed(seed, 0, tweak);
    CHECK_MESSAGE(clean.ok(), sim::failure_text(seed, 0, clean));
  }
  planted_bug_number = 0;
  CHECK_MESSAGE(!found.empty(), fmt::format("bug {} not found in {} seeds", bug, k_seeds_max));
  if (!found.empty()) MESSAGE(found);
}

// Nothing but work.
void calm(sim::swarm& s) {
  const sim::swarm calm_swarm;
  s.power_cut_ms = s.kill_ms = s.pause_ms = s.partition_ms = s.isolate_ms = s.clog_ms = 0;
  s.sync_error_ms = s.disk_full_ms = s.disk_hang_ms = s.bit_flip_ms = s.clock_jump_ms = 0;
  s.member_ms = s.transfer_ms = s.trim_ms = s.coup_percent = s.identity_percent = 0;
  s.rot_ms = s.manage_ms = s.durable_ms = s.workers = s.topic_ms = 0;
  s.small_disks = s.failed_copy_percent = s.whole_streams = s.compress_ms = s.erase_ms = 0;
  s.upload_ms = s.outage_ms = s.bucket_fault_one_in = 0;
  s.segment_ms = s.flag_ms = s.upgrade_at_ms = s.keyed_ms = s.backup_ms = s.founders = 0;
  s.undo_ms = s.standbys = s.access_ms = s.quota_ms = 0;
  s.mishap = sim::bucket_mishap::none;
  s.net = calm_swarm.net;
  s.disk_delay_us = calm_swarm.disk_delay_us;
  s.fault_ms = 10'000;
}

}  // namespace

TEST_CASE("planted bug 1: an entry of an earlier term is committed by counting") {
  // Paper, figure 8: leaders take turns, each with an entry that the others lack.
  must_be_found(1, [](sim::swarm& s) {
    calm(s);
    s.nodes = s.voters = 5;
    s.relay_percent = 100;
    s.small_windows = true;
    s.append_bytes = 1;
    s.net.delay_min_ns = 5 * sim::k_ns_per_ms;
    s.net.delay_jitter_ns = 20 * sim::k_ns_per_ms;
    s.think_ms = 5000;
    s.clients = 1;
    s.fault_ms = 60'000;
  });
}

TEST_CASE("planted bug 7: a leader counts itself before its own sync") {
  must_be_found(7, [](sim::swarm& s) {
    calm(s);
    s.disk_delay_us = 30'000;
    s.power_cut_ms = 1500;
    s.all_percent = 50;
  });
}

TEST_CASE("planted bug 10: 'durable up to index i' is believed for bytes since overwritten") {
  must_be_found(10, [](sim::swarm& s) {
    calm(s);
    s.nodes = s.voters = 3;
    s.disk_delay_us = 200'000;
    s.isolate_ms = 1500;
    s.net.delay_jitter_ns = 50 * sim::k_ns_per_ms;
    s.think_ms = 20;
    s.leader_percent = 90;
  });
}

TEST_CASE("planted bug 13: a vote is answered before it is durable") {
  must_be_found(13, [](sim::swarm& s) {
    calm(s);
    s.disk_delay_us = 30'000;
    s.power_cut_ms = 1500;
  });
}

TEST_CASE("planted bug 21: a deposed leader answers a linearizable read by itself") {
  must_be_found(21, [](sim::swarm& s) {
    calm(s);
    // A paused leader resumes and does not know about the new leader yet.
    s.pause_ms = 1500;
    s.isolate_ms = 3000;
    s.read_percent = 60;
    s.linearizable_percent = 100;
    s.leader_percent = 0;
    s.think_ms = 20;
  });
}

TEST_CASE("planted bug 22: a read index is taken before the term's first commit") {
  must_be_found(22, [](sim::swarm& s) {
    calm(s);
    s.transfer_ms = 1000;
    s.kill_ms = 2000;
    s.read_percent = 60;
    s.linearizable_percent = 100;
    s.leader_percent = 0;
    s.think_ms = 10;
    s.disk_delay_us = 20'000;
  });
}

TEST_CASE("planted bug 41: a failed sync is ignored") {
  must_be_found(41, [](sim::swarm& s) {
    calm(s);
    s.sync_error_ms = 500;
  });
}

TEST_CASE("planted bug 45: rot in the middle is taken for a write cut short") {
  must_be_found(45, [](sim::swarm& s) {
    calm(s);
    s.nodes = s.voters = 5;
    s.kill_ms = 1000;
    s.bit_flip_ms = 500;
    s.segment_bytes = 128 * 1024;
    s.trim_ms = 0;
  });
}

// Clients do not wait long, and ask again, mostly another leader.
void retries(sim::swarm& s) {
  calm(s);
  s.isolate_ms = 1000;
  s.kill_ms = 2000;
  s.think_ms = 20;
  s.client_timeout_ms = 400;
  s.read_percent = 10;
  s.identity_percent = 100;
  s.give_up_percent = 0;
}

TEST_CASE(
    "planted bug 53: a new leader does not know what was stored before, so a retry appends twice") {
  must_be_found(53, retries);
}

TEST_CASE("planted bug 54: an append counts as stored before it is committed") {
  must_be_found(54, retries);
}

void changing_streams(sim::swarm& s) {
  calm(s);
  s.streams = 6;
  s.lasting_streams = 2;
  s.manage_ms = 200;
  s.segment_bytes = 4096;
  s.think_ms = 20;
  s.conditional_percent = 40;
  s.kill_ms = 1500;
}

TEST_CASE("planted bug 62: a condition is judged against old state") {
  must_be_found(62, changing_streams);
}

TEST_CASE("planted bug 63: a deleted stream comes back after kill -9") {
  must_be_found(63, changing_streams);
  must_be_found(63, [](sim::swarm& s) {  // only Durable Streams clients delete
    changing_streams(s);
    s.manage_ms = 0;
    s.durable_ms = 30;
  });
}

TEST_CASE("planted bug 64: the run table is off by one") {
  must_be_found(64, changing_streams);
}

TEST_CASE("planted bug 65: the cleaner drops a live run") {
  must_be_found(65, changing_streams);
}

TEST_CASE("planted bug 77: erasure forgets the Raft log") {
  must_be_found(77, [](sim::swarm& s) {
    changing_streams(s);
    s.erase_ms = 2000;
  });
}

TEST_CASE("planted bug 78: erasure does not wait for a member that is down") {
  must_be_found(78, [](sim::swarm& s) {
    changing_streams(s);
    s.erase_ms = 2000;
    s.kill_ms = 3000;
    s.down_ms = 4000;
  });
}

TEST_CASE("planted bug 79: a pack is deleted before its successor is committed") {
  must_be_found(79, [](sim::swarm& s) {
    changing_streams(s);
    s.upload_ms = 500;
  });
}

TEST_CASE("planted bug 80: erasure forgets the bucket") {
  must_be_found(80, [](sim::swarm& s) {
    changing_streams(s);
    s.upload_ms = 100;
    s.erase_ms = 2000;
    s.late_changes = false;
  });
}

TEST_CASE("planted bug 81: a leader obeys its own retention flag") {
  must_be_found(81, [](sim::swarm& s) {
    calm(s);
    s.segment_bytes = 4096;
    s.retention_ms = 6000;
    s.trim_ms = s.flag_ms = s.transfer_ms = 500;
    s.down_ms = 100;
  });
}

void with_mishap(sim::swarm& s, sim::bucket_mishap mishap) {
  calm(s);
  s.nodes = s.voters = 3;
  s.wrong_clocks = s.file_rot_ms = s.large_loss_ms = s.retention_ms = 0;
  s.clients = 2;
  s.think_ms = 200;
  s.upload_ms = 200;
  s.mishap = mishap;
}

TEST_CASE("planted bug 82: a lost pack is dropped although a stream needs it") {
  must_be_found(82, [](sim::swarm& s) { with_mishap(s, sim::bucket_mishap::packs_given_up); });
}

TEST_CASE("planted bug 83: a started copy deletes the packs of its original") {
  must_be_found(83, [](sim::swarm& s) { with_mishap(s, sim::bucket_mishap::started_copy); });
}

TEST_CASE("planted bug 84: a rewritten pack is deleted before a recovery can find its successor") {
  must_be_found(84, [](sim::swarm& s) {
    with_mishap(s, sim::bucket_mishap::recovery);
    s.manage_ms = 200;
    s.erase_ms = 1000;
    s.bucket_fault_one_in = 40;
  });
}

TEST_CASE("planted bug 85: a node lets go of records that only its own bucket has") {
  must_be_found(85, [](sim::swarm& s) { with_mishap(s, sim::bucket_mishap::own_bucket); });
}

void busy_workers(sim::swarm& s) {
  calm(s);
  s.nodes = s.voters = 3;
  s.streams = s.lasting_streams = 2;
  s.workers = 3;
  s.subscriptions = 1;
  s.subscribe_ms = 500;
  s.work_ms = 100;
  s.leader_percent = 0;
  s.net.delay_jitter_ns = 20 * sim::k_ns_per_ms;
}

TEST_CASE("planted bug 66: an advance from an old position delivers finished records again") {
  must_be_found(66, busy_workers);
}

TEST_CASE("planted bug 67: new records of a stream overtake its unfinished ones") {
  must_be_found(67, busy_workers);
}

TEST_CASE("planted bug 68: a late ack ends the lease of the next worker") {
  must_be_found(68, busy_workers);
}

TEST_CASE("planted bug 69: an ack finishes a record that was never delivered") {
  must_be_found(69, busy_workers);
}

TEST_CASE("planted bug 70: the appends of an ack are stored although its lease is lost") {
  must_be_found(70, busy_workers);
}

void few_records(sim::swarm& s) {
  busy_workers(s);
  s.clients = 1;
  s.think_ms = 400;
  s.batch_records_max = 4;
  s.subscribe_ms = 150;
  s.poison_one_in = 7;
}

TEST_CASE("planted bug 86: a count from before a seek moves the position") {
  must_be_found(86, few_records);
}

TEST_CASE("planted bug 87: new records extend a redriven row, so finished ones return") {
  must_be_found(87, few_records);
}

TEST_CASE("planted bug 88: a delay uses an attempt") {
  must_be_found(88, few_records);
}

TEST_CASE("planted bug 89: a due time is compared with the end of the lease") {
  must_be_found(89, few_records);
}

void kafka_clients(sim::swarm& s) {
  calm(s);
  s.nodes = s.voters = 3;
  s.clients = 1;
  s.topic_ms = 400;
  s.without_kafka = 0;
  s.batch_producers = 2;
  s.kafka_think_ms = 100;
  s.group_members = 4;
  s.cooperative_members = 2;
  s.session_ms = 2000;
  s.stall_one_in = 20;
}

TEST_CASE("planted bug 71: a member gets its assignment before it is committed") {
  must_be_found(71, kafka_clients);
}

TEST_CASE("planted bug 72: a new coordinator does not know the stored groups") {
  must_be_found(72, kafka_clients);
}

TEST_CASE("planted bug 73: only the coordinator checks the generation of a commit") {
  must_be_found(73, kafka_clients);
}

TEST_CASE("planted bug 74: an unknown producer starts with a batch that has overtaken its first") {
  must_be_found(74, kafka_clients);
}

TEST_CASE("planted bug 75: a new topic has the producers of a deleted one") {
  must_be_found(75, [](sim::swarm& s) {
    kafka_clients(s);
    s.topic_ms = 20;  // a topic must go and return between two turns of a producer
  });
}

TEST_CASE("planted bug 76: the sequence numbers of batches do not wrap") {
  must_be_found(76, kafka_clients);
}

void keys_and_transactions(sim::swarm& s) {
  calm(s);
  s.nodes = s.voters = 3;
  s.clients = 1;
  s.keyed_ms = 100;
  s.keys = 10;
  s.transactors = 2;
}

TEST_CASE("planted bug 90: a reader gets aborted records until a round removes them") {
  must_be_found(90, keys_and_transactions);
}

TEST_CASE("planted bug 91: a reader of the log passes an open transaction") {
  must_be_found(91, keys_and_transactions);
}

TEST_CASE("planted bug 92: compaction gives records the offsets of removed ones") {
  must_be_found(92, keys_and_transactions);
}

TEST_CASE("planted bug 93: an open record replaces a committed one") {
  must_be_found(93, keys_and_transactions);
}

TEST_CASE("planted bug 94: a backup has the offsets of groups from before its position") {
  must_be_found(94, [](sim::swarm& s) {
    keys_and_transactions(s);
    s.keyed_ms = 40;
    s.workers = 1;  // with a subscription, the list has a second page
    s.subscribe_ms = s.backup_ms = 300;
  });
}

TEST_CASE("planted bug 95: a restore to a point has a part of a later transaction") {
  must_be_found(95, [](sim::swarm& s) {
    keys_and_transactions(s);
    s.backup_ms = 500;
  });
}

TEST_CASE("planted bug 96: a new member votes although its files have missed a round") {
  must_be_found(96, [](sim::swarm& s) {
    keys_and_transactions(s);
    s.founders = 1;
    s.member_ms = 1000;
    s.wrong_clocks = s.file_rot_ms = 0;
    s.net.delay_jitter_ns = 20 * sim::k_ns_per_ms;
  });
}

TEST_CASE("planted bug 97: the cleaner takes records whose removal can still be undone") {
  must_be_found(97, [](sim::swarm& s) {
    changing_streams(s);
    s.undo_ms = 5000;
  });
}

TEST_CASE("planted bug 98: a leader promotes a standby") {
  must_be_found(98, [](sim::swarm& s) {
    calm(s);
    s.nodes = 4;
    s.voters = 3;
    s.standbys = 1;
    s.wrong_clocks = 0;
  });
}

TEST_CASE("planted bug 99: a revoked token works again after a power cut") {
  must_be_found(99, [](sim::swarm& s) {
    calm(s);
    s.access_ms = 100;
    s.power_cut_ms = 1000;
  });
}

TEST_CASE("planted bug 100: a quota refuses the retry of a stored append") {
  must_be_found(100, [](sim::swarm& s) {
    retries(s);
    s.streams = s.lasting_streams = 1;
    s.conditional_percent = 0;
    s.quota_ms = 100;
    s.isolate_ms = s.kill_ms = 0;
    s.net.loss_percent = 10;
    s.client_timeout_ms = 50;
  });
}

TEST_CASE("planted bug 101: a pack is deleted while a standby is away") {
  must_be_found(101, [](sim::swarm& s) {
    with_mishap(s, sim::bucket_mishap::none);
    s.nodes = 4;
    s.standbys = 1;
    s.manage_ms = 200;
    s.erase_ms = 1000;
  });
}

TEST_CASE("planted bug 102: a missing pack is dropped although an undo needs it") {
  must_be_found(102, [](sim::swarm& s) {
    with_mishap(s, sim::bucket_mishap::packs_given_up);
    s.undo_ms = k_undo_ms_default;
  });
}

}  // namespace cairn::testing
