// The bugs of docs/internals/known_bugs.md, by number.
// Each is planted in turn, in a swarm that favours its circumstances, and must be seen.

#include "storage/base/planted_bug.hpp"

#include "tests/sim/runs.hpp"

#include <fmt/format.h>

namespace cairn::testing {
namespace {

// Far more than any bug needs, because every change of the product gives each seed another run.
constexpr std::uint64_t k_seeds_max = 1000;

// The failure must be a violated invariant, not a fault of the simulation.
void must_be_found(int bug, const std::string& changes) {
  planted_bug_number = bug;
  std::string found;
  for (std::uint64_t seed = 1; seed <= k_seeds_max && found.empty(); ++seed) {
    const sim::seed_result result = run_of(seed, changes);
    if (result.ok() || result.report.broken.find("liveness") != std::string::npos) continue;
    found = fmt::format("bug {}, seed {}: {}", bug, seed, result.report.broken);
    // Without the bug the same run is clean, so what was found is the bug.
    planted_bug_number = 0;
    check_run(seed, changes);
  }
  planted_bug_number = 0;
  CHECK_MESSAGE(!found.empty(), fmt::format("bug {} not found in {} seeds", bug, k_seeds_max));
  if (!found.empty()) MESSAGE(found);
}

// Nothing but plain clients, with the sizes and the timing that the seed has drawn.
const std::string k_no_faults =
    "calm fault_ms=10000 nodes voters small_windows append_bytes segment_bytes mailbox_us "
    "all_percent down_ms clock_skew_percent clients think_ms client_timeout_ms batch_records_max "
    "record_bytes_max large_one_in conditional_percent read_percent linearizable_percent "
    "leader_percent give_up_percent streams lasting_streams poison_one_in cache_bytes ";

}  // namespace

TEST_CASE("planted bug 1: an entry of an earlier term is committed by counting") {
  // Paper, figure 8: leaders take turns, each with an entry that the others lack.
  must_be_found(
      1, k_no_faults +
             "nodes=5 voters=5 relay_percent=100 small_windows=1 append_bytes=1 delay_min_us=5000 "
             "delay_jitter_us=20000 think_ms=5000 clients=1 fault_ms=60000");
}

TEST_CASE("planted bug 7: a leader counts itself before its own sync") {
  must_be_found(7, k_no_faults + "disk_delay_us=30000 power_cut_ms=1500 all_percent=50");
}

TEST_CASE("planted bug 10: 'durable up to index i' is believed for bytes since overwritten") {
  must_be_found(10, k_no_faults +
                        "nodes=3 voters=3 disk_delay_us=200000 isolate_ms=1500 "
                        "delay_jitter_us=50000 think_ms=20 leader_percent=90");
}

TEST_CASE("planted bug 13: a vote is answered before it is durable") {
  must_be_found(13, k_no_faults + "disk_delay_us=30000 power_cut_ms=1500");
}

TEST_CASE("planted bug 21: a deposed leader answers a linearizable read by itself") {
  // A paused leader resumes and does not know about the new leader yet.
  must_be_found(21, k_no_faults +
                        "pause_ms=1500 isolate_ms=3000 read_percent=60 linearizable_percent=100 "
                        "leader_percent=0 think_ms=20");
}

TEST_CASE("planted bug 22: a read index is taken before the term's first commit") {
  must_be_found(22, k_no_faults +
                        "transfer_ms=1000 kill_ms=2000 read_percent=60 linearizable_percent=100 "
                        "leader_percent=0 think_ms=10 disk_delay_us=20000");
}

TEST_CASE("planted bug 41: a failed sync is ignored") {
  must_be_found(41, k_no_faults + "sync_error_ms=500");
}

TEST_CASE("planted bug 45: rot in the middle is taken for a write cut short") {
  must_be_found(45,
                k_no_faults + "nodes=5 voters=5 kill_ms=1000 bit_flip_ms=500 segment_bytes=131072");
}

// Clients do not wait long, and ask again, mostly another leader.
const std::string k_retries = k_no_faults +
                              "isolate_ms=1000 kill_ms=2000 think_ms=20 client_timeout_ms=400 "
                              "read_percent=10 identity_percent=100 give_up_percent=0 ";

TEST_CASE(
    "planted bug 53: a new leader does not know what was stored before, so a retry appends twice") {
  must_be_found(53, k_retries);
}

TEST_CASE("planted bug 54: an append counts as stored before it is committed") {
  must_be_found(54, k_retries);
}

const std::string k_changing_streams =
    k_no_faults +
    "streams=6 lasting_streams=2 manage_ms=200 segment_bytes=4096 think_ms=20 "
    "conditional_percent=40 kill_ms=1500 ";

TEST_CASE("planted bug 62: a condition is judged against old state") {
  must_be_found(62, k_changing_streams);
}

TEST_CASE("planted bug 63: a deleted stream comes back after kill -9") {
  must_be_found(63, k_changing_streams);
  // only Durable Streams clients delete
  must_be_found(63, k_changing_streams + "manage_ms=0 durable_ms=30");
}

TEST_CASE("planted bug 64: the run table is off by one") {
  must_be_found(64, k_changing_streams);
}

TEST_CASE("planted bug 65: the cleaner drops a live run") {
  must_be_found(65, k_changing_streams);
}

TEST_CASE("planted bug 77: erasure forgets the Raft log") {
  must_be_found(77, k_changing_streams + "erase_ms=2000");
}

TEST_CASE("planted bug 78: erasure does not wait for a member that is down") {
  must_be_found(78, k_changing_streams + "erase_ms=2000 kill_ms=3000 down_ms=4000");
}

TEST_CASE("planted bug 79: a pack is deleted before its successor is committed") {
  must_be_found(79, k_changing_streams + "upload_ms=500");
}

TEST_CASE("planted bug 80: erasure forgets the bucket") {
  must_be_found(80, k_changing_streams + "upload_ms=100 erase_ms=2000");
}

TEST_CASE("planted bug 81: a leader obeys its own retention flag") {
  must_be_found(81, k_no_faults +
                        "segment_bytes=4096 retention_ms=6000 trim_ms=500 flag_ms=500 "
                        "transfer_ms=500 down_ms=100");
}

const std::string k_bucket = k_no_faults + "nodes=3 voters=3 clients=2 think_ms=200 upload_ms=200 ";

TEST_CASE("planted bug 82: a lost pack is dropped although a stream needs it") {
  must_be_found(82, k_bucket + "packs_given_up=1");
}

TEST_CASE("planted bug 83: a started copy deletes the packs of its original") {
  must_be_found(83, k_bucket + "started_copy=1");
}

TEST_CASE("planted bug 84: a rewritten pack is deleted before a recovery can find its successor") {
  must_be_found(84, k_bucket + "recovery=1 manage_ms=200 erase_ms=1000 bucket_fault_one_in=40");
}

TEST_CASE("planted bug 85: a node lets go of records that only its own bucket has") {
  must_be_found(85, k_bucket + "own_bucket=1");
}

const std::string k_busy_workers =
    k_no_faults +
    "nodes=3 voters=3 streams=2 lasting_streams=2 workers=3 subscriptions=1 subscribe_ms=500 "
    "work_ms=100 leader_percent=0 delay_jitter_us=20000 ";

TEST_CASE("planted bug 66: an advance from an old position delivers finished records again") {
  must_be_found(66, k_busy_workers);
}

TEST_CASE("planted bug 67: new records of a stream overtake its unfinished ones") {
  must_be_found(67, k_busy_workers);
}

TEST_CASE("planted bug 68: a late ack ends the lease of the next worker") {
  must_be_found(68, k_busy_workers);
}

TEST_CASE("planted bug 69: an ack finishes a record that was never delivered") {
  must_be_found(69, k_busy_workers);
}

TEST_CASE("planted bug 70: the appends of an ack are stored although its lease is lost") {
  must_be_found(70, k_busy_workers);
}

const std::string k_few_records =
    k_busy_workers + "clients=1 think_ms=400 batch_records_max=4 subscribe_ms=150 poison_one_in=7 ";

TEST_CASE("planted bug 86: a count from before a seek moves the position") {
  must_be_found(86, k_few_records);
}

TEST_CASE("planted bug 87: new records extend a redriven row, so finished ones return") {
  must_be_found(87, k_few_records);
}

TEST_CASE("planted bug 88: a delay uses an attempt") {
  must_be_found(88, k_few_records);
}

TEST_CASE("planted bug 89: a due time is compared with the end of the lease") {
  must_be_found(89, k_few_records);
}

const std::string k_kafka_clients =
    k_no_faults +
    "nodes=3 voters=3 clients=1 topic_ms=400 batch_producers=2 kafka_think_ms=100 group_members=4 "
    "cooperative_members=2 session_ms=2000 stall_one_in=20 ";

TEST_CASE("planted bug 71: a member gets its assignment before it is committed") {
  must_be_found(71, k_kafka_clients);
}

TEST_CASE("planted bug 72: a new coordinator does not know the stored groups") {
  must_be_found(72, k_kafka_clients);
}

TEST_CASE("planted bug 73: only the coordinator checks the generation of a commit") {
  must_be_found(73, k_kafka_clients);
}

TEST_CASE("planted bug 74: an unknown producer starts with a batch that has overtaken its first") {
  must_be_found(74, k_kafka_clients);
}

TEST_CASE("planted bug 75: a new topic has the producers of a deleted one") {
  // a topic must go and return between two turns of a producer
  must_be_found(75, k_kafka_clients + "topic_ms=20");
}

TEST_CASE("planted bug 76: the sequence numbers of batches do not wrap") {
  must_be_found(76, k_kafka_clients);
}

const std::string k_keys_and_transactions =
    k_no_faults + "nodes=3 voters=3 clients=1 keyed_ms=100 keys=10 transactors=2 ";

TEST_CASE("planted bug 90: a reader gets aborted records until a round removes them") {
  must_be_found(90, k_keys_and_transactions);
}

TEST_CASE("planted bug 91: a reader of the log passes an open transaction") {
  must_be_found(91, k_keys_and_transactions);
}

TEST_CASE("planted bug 92: compaction gives records the offsets of removed ones") {
  must_be_found(92, k_keys_and_transactions);
}

TEST_CASE("planted bug 93: an open record replaces a committed one") {
  must_be_found(93, k_keys_and_transactions);
}

TEST_CASE("planted bug 105: a takeover trusts a pack that was compacted in a lost round") {
  must_be_found(105, k_bucket + "recovery=1 erase_ms=1000 keyed_ms=100 keys=10");
}

TEST_CASE("planted bug 94: a backup has the offsets of groups from before its position") {
  // with a subscription, the list has a second page
  must_be_found(94,
                k_keys_and_transactions + "keyed_ms=40 workers=1 subscribe_ms=300 backup_ms=300");
}

TEST_CASE("planted bug 95: a restore to a point has a part of a later transaction") {
  must_be_found(95, k_keys_and_transactions + "backup_ms=500");
}

TEST_CASE("planted bug 96: a new member votes although its files have missed a round") {
  must_be_found(96, k_keys_and_transactions + "founders=1 member_ms=1000 delay_jitter_us=20000");
}

TEST_CASE("planted bug 97: the cleaner takes records whose removal can still be undone") {
  must_be_found(97, k_changing_streams + "undo_ms=5000");
}

TEST_CASE("planted bug 98: a leader promotes a standby") {
  must_be_found(98, k_no_faults + "nodes=4 voters=3 standbys=1");
}

TEST_CASE("planted bug 99: a revoked token works again after a power cut") {
  must_be_found(99, k_no_faults + "access_ms=100 power_cut_ms=1000");
}

TEST_CASE("planted bug 100: a quota refuses the retry of a stored append") {
  must_be_found(100, k_retries +
                         "streams=1 lasting_streams=1 conditional_percent=0 quota_ms=100 "
                         "isolate_ms=0 kill_ms=0 loss_percent=10 client_timeout_ms=50");
}

TEST_CASE("planted bug 101: a pack is deleted while a standby is away") {
  must_be_found(101, k_bucket + "nodes=4 standbys=1 manage_ms=200 erase_ms=1000");
}

TEST_CASE("planted bug 102: a missing pack is dropped although an undo needs it") {
  must_be_found(102, k_bucket + "packs_given_up=1 undo_ms=3600000");
}

TEST_CASE("planted bug 103: a stream's border is one offset too high") {
  must_be_found(103, "calm fault_ms=100 incidents=6");
}

TEST_CASE("planted bug 104: a merge gives a cursor its last place instead of its lowest") {
  must_be_found(104, "calm fault_ms=100 incidents=6");
}

TEST_CASE("planted bug 106: a recovery accepts the saved positions in a doubted tail") {
  must_be_found(106, "calm fault_ms=100 incidents=6");
}

TEST_CASE("planted bug 107: a restored stream does not show that its tombstones were purged") {
  must_be_found(107, k_keys_and_transactions + "backup_ms=500");
}

}  // namespace cairn::testing
