// Whole clusters under faults, one for each seed: `cairn sim` as a test. A failure prints the
// command that repeats it, and becomes a scripted case (docs/internals/simulation.md).
// CAIRN_SIM_SEEDS sets how many seeds are tried.

#include "apps/sim/exclusions.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/amount.hpp"
#include "tests/sim/runs.hpp"

#include <cstdlib>
#include <fmt/format.h>
#include <functional>
#include <set>

namespace cairn::testing {
namespace {

/// Pairs of a group and a name.
using counter_names = std::vector<std::pair<std::string_view, std::string_view>>;

std::uint64_t seed_count() {
  const char* const text = std::getenv("CAIRN_SIM_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  return text == nullptr ? 100 : count_from_text(text).value();
}

/// Runs at least `seeds`, and up to 40 more until all that is `wanted` has happened: a run without
/// activity proves nothing.
void check_seeds(std::uint64_t seeds, const std::function<std::string(std::uint64_t)>& changes_of,
                 counter_names wanted) {
  sim::counters all;
  for (std::uint64_t seed = 1; seed <= seeds || (seed <= seeds + 40 && !wanted.empty()); ++seed) {
    all.add(check_run(seed, changes_of(seed)).counts);
    std::erase_if(wanted, [&all](const auto& one) { return all.of(one.first, one.second) > 0; });
  }
  MESSAGE(all.text());
  for (const auto& one : wanted)
    FAIL_CHECK(fmt::format("no run has counted {}: {}", one.first, one.second));
}

void check_seeds(std::uint64_t seeds, const std::string& changes, counter_names wanted) {
  check_seeds(
      seeds, [&changes](std::uint64_t) { return changes; }, std::move(wanted));
}

}  // namespace

TEST_CASE("cluster: a lone client finds the only member among many nodes") {
  check_seeds(4,
              "calm,nodes=7,voters=1,clients=1,read_percent=90,linearizable_percent=100,"
              "leader_percent=0,client_timeout_ms=5000,fault_ms=500",
              {{"appends", "ok"}});
}

TEST_CASE("cluster: all invariants hold for every seed") {
  check_seeds(seed_count(), "",
              {{"appends", "ok"},
               {"appends", "replayed"},
               {"reads", "cut frames"},
               {"cluster", "restarts"},
               {"cluster", "cleanings"},
               {"cluster", "copies"},
               {"bucket", "packs"},
               {"rot", "entries"},
               {"rot", "records"},
               {"rot", "files"},
               {"records", "done"},
               {"records", "dead"},
               {"records", "resumed"},
               {"records", "redriven"},
               {"records", "delayed"},
               {"leases", "timeouts"},
               {"leases", "lost acks"},
               {"leases", "seeks"},
               {"leases", "acks with appends"},
               {"groups", "generations"},
               {"groups", "replacements"},
               {"groups", "commits"},
               {"groups", "refused commits"},
               {"batches", "ok"},
               {"batches", "replayed"},
               {"batches", "wrapped"}});
}

// The swarms below have what few drawn ones have.

TEST_CASE("cluster: a connection keeps its order through every kind of change of leader") {
  for (const std::string fault : {"transfer_ms=300", "kill_ms=1000", "isolate_ms=1000",
                                  "transfer_ms=300 pause_ms=1500 clog_ms=500"}) {
    check_seeds(2, "calm clients=1 fault_ms=10000 delay_jitter_us=20000 pipeline_ms=30 " + fault,
                {{"pipelines", "stored"}, {"pipelines", "changes of leader"}});
  }
}

TEST_CASE("cluster: prompt workers meet records that are not due yet") {
  check_seeds(1, "calm clients=2 workers=3 subscriptions=3 work_ms=100 subscribe_ms=300",
              {{"records", "not due"}});
}

TEST_CASE("cluster: leases span the gaps of compaction and of aborts") {
  check_seeds(seed_count() / 10,
              "calm power_cut_ms transfer_ms segment_bytes poison_one_in clients=1 transactors=3 "
              "workers=3 subscriptions=3 keys=40 keyed_ms=60 subscribe_ms=400 work_ms=400 "
              "think_ms=400",
              {{"leases", "spanned gaps"}});
}

TEST_CASE("cluster: packs get lost, copies outlive their wait, and survivors are recovered") {
  const std::string bucket = "calm clients=1 streams=3 manage_ms=500 upload_ms=500 erase_ms=6000 ";
  check_seeds(1, bucket + "packs_given_up=1", {{"bucket", "lost packs"}});
  check_seeds(1, bucket + "started_copy=1", {{"bucket", "outrun copies"}});
  check_seeds(1, bucket + "recovery=1", {{"bucket", "recoveries"}});
}

TEST_CASE("cluster: transactions end in every way, and readers pass the gaps of rounds") {
  check_seeds(1, "calm clients=1 fault_ms=60000 keyed_ms=200 think_ms=200 transactors=3",
              {{"transactions", "commits"},
               {"transactions", "aborts"},
               {"transactions", "timeouts"},
               {"transactions", "fenced"},
               {"transactions", "offsets"},
               {"compaction", "rounds"},
               {"compaction", "purges"},
               {"compaction", "skipped offsets"},
               {"compaction", "counted trims"}});
}

TEST_CASE("cluster: every kind of restore gives a past state, while all members are replaced") {
  const auto changes_of = [](std::uint64_t seed) {
    return fmt::format(
        "calm segment_bytes kill_ms transfer_ms erase_ms compress_ms large_one_in keys workers "
        "subscribe_ms topic_ms batch_producers group_members retention_ms undo_ms trim_ms "
        "upload_ms={} founders={} nodes={} clients=1 streams=3 transactors=2 keyed_ms=200 "
        "think_ms=200 backup_ms=400 member_ms=400 manage_ms=400",
        seed % 2 * 200, 1 + seed % 3, 4 + seed % 3);
  };
  check_seeds(seed_count() / 10, changes_of,
              {{"backups", "full"},
               {"backups", "incremental"},
               {"restores", "newest"},
               {"restores", "by number"},
               {"restores", "by time"},
               {"restores", "by position"},
               {"restores", "of history"},
               {"restores", "resumed"},
               {"cluster", "removed"}});
}

TEST_CASE("cluster: an application goes on after each way back") {
  check_seeds(seed_count() / 2, [](std::uint64_t) { return "calm fault_ms=100 incidents=5"; },
              {{"application", "undos"},
               {"application", "merges"},
               {"application", "recoveries"},
               {"application", "doubted tails"},
               {"application", "restores"},
               {"application", "killed"},
               {"application", "refused"},
               {"application", "rolled back"}});
}

TEST_CASE("cluster: a growing source is copied across kills and refusals") {
  check_seeds(seed_count() / 5, "calm fault_ms=100 copy_passes=4",
              {{"growing copies", "finished"},
               {"growing copies", "killed"},
               {"growing copies", "refused"}});
}

TEST_CASE("cluster: every kind of removal is undone") {
  const auto changes_of = [](std::uint64_t seed) {
    return fmt::format(
        "calm clients=1 transactors=1 streams=3 segment_bytes=4096 down_ms=100 "
        "undo_interval_ms=100 "
        "keyed_ms=200 think_ms=200 kafka_think_ms=200 manage_ms=400 topic_ms=400 trim_ms=400 "
        "flag_ms=1000 undo_ms=8000 retention_ms=8000 upload_ms={}",
        seed % 2 * 1000);
  };
  check_seeds(seed_count() / 25, changes_of,
              {{"undone", "deletions"},
               {"undone", "topics"},
               {"undone", "trims"},
               {"undone", "retentions"},
               {"undone", "of the cluster"},
               {"undone", "too late"},
               {"undone", "resumed"},
               {"undone", "overdue"}});
}

TEST_CASE("cluster: standbys are recovered and promoted, while access and quotas change") {
  check_seeds(seed_count() / 25,
              "calm power_cut_ms disk_full_ms erase_ms undo_ms transfer_ms nodes=5 standbys=2 "
              "clients=2 transactors=2 distance_ms=50 identity_percent=50 streams=3 "
              "segment_bytes=4096 keyed_ms=200 think_ms=200 access_ms=400 quota_ms=400 "
              "manage_ms=400 backup_ms=8000",
              {{"standbys", "absences"},
               {"standbys", "promotions"},
               {"standbys", "recoveries"},
               {"access", "changes of rules"},
               {"access", "tokens revoked"},
               {"access", "expired"},
               {"quotas", "refusals"},
               {"quotas", "exact figures"}});
}

TEST_CASE("cluster: standbys are recovered while the cluster version rises") {
  check_seeds(seed_count() / 50,
              fmt::format("calm power_cut_ms undo_ms nodes=4 standbys=1 clients=2 think_ms=200 "
                          "streams=3 manage_ms=400 upgrade_at_ms=10000 old_version={}",
                          proto::k_cluster_version_access),
              {{"standbys", "recoveries"}});
}

TEST_CASE("cluster: packs stay for standbys, and lost ones for removals") {
  check_seeds(seed_count() / 25,
              "calm power_cut_ms erase_ms undo_ms transfer_ms nodes=4 standbys=1 clients=3 "
              "streams=3 segment_bytes=4096 think_ms=200 upload_ms=200 manage_ms=400 "
              "packs_given_up=1",
              {{"standbys", "absences"}, {"bucket", "lost packs"}});
}

TEST_CASE("cluster: the recording of a core replays exactly") {
  const auto changes_of = [](std::uint64_t seed) {
    return fmt::format("recorder_bytes={} kill_ms=3000", std::uint64_t{16 * 1024} << (seed % 4));
  };
  check_seeds(seed_count() / 2, changes_of, {{"cluster", "replays"}});
}

TEST_CASE("cluster: the same seed gives the same run") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const sim::run_report first = run_of(seed).report;
    const sim::run_report second = run_of(seed).report;
    CHECK(first.broken == second.broken);
    CHECK(first.event_count == second.event_count);
    CHECK(first.trace_hash == second.trace_hash);
  }
  CHECK(run_of(1).report.trace_hash != run_of(2).report.trace_hash);
}

TEST_CASE("cluster: any two faults meet in some swarm, unless the table excludes that") {
  const std::vector<std::string_view> faults{
      "power_cut_ms", "kill_ms",       "pause_ms",      "partition_ms", "isolate_ms",
      "clog_ms",      "coup_percent",  "sync_error_ms", "disk_full_ms", "disk_hang_ms",
      "bit_flip_ms",  "small_disks",   "rot_ms",        "file_rot_ms",  "record_rot_ms",
      "wrong_clocks", "member_ms",     "upgrade_at_ms", "flag_ms",      "upload_ms",
      "compress_ms",  "erase_ms",      "retention_ms",  "cap_segments", "undo_ms",
      "standbys",     "manage_ms",     "keyed_ms",      "topic_ms",     "workers",
      "backup_ms",    "large_loss_ms", "durable_ms",    "quota_ms",     "access_ms"};
  using name_pair = std::pair<std::string_view, std::string_view>;
  std::set<name_pair> met;
  for (std::uint64_t seed = 1; seed <= 5000; ++seed) {
    const auto s = sim::swarm_of({seed});
    REQUIRE_MESSAGE(s.ok(), s.error().detail);
    std::vector<std::string_view> on = faults;
    std::erase_if(on, [&s](std::string_view name) { return (*s)[*s->find(name)] == 0; });
    for (const std::string_view a : on) {
      for (const std::string_view b : on)
        met.emplace(a, b);
    }
  }
  std::set<name_pair> excluded{{"retention_ms", "cap_segments"}};  // two forms of one setting
  for (const sim::exclusion& row : sim::exclusions()) {
    for (const sim::option* const a : row.if_any) {
      for (const sim::option* const b : row.turn_off)
        excluded.emplace(a->name, b->name);
    }
  }
  for (const std::string_view a : faults) {
    for (const std::string_view b : faults) {
      const bool is_excluded = excluded.contains({a, b}) || excluded.contains({b, a});
      CHECK_MESSAGE(met.contains({a, b}) != is_excluded, fmt::format("{} and {}", a, b));
    }
  }
}

TEST_CASE("cluster: the command of a run names all that was chosen") {
  CHECK(sim::run_choice{7}.command() == "cairn sim --seed 7");
  CHECK(sim::run_choice{7, " calm kill_ms, clients=1", 5}.command() ==
        "cairn sim --seed 7 --nodes 5 --set calm,kill_ms,clients=1");
  const sim::swarm drawn = *sim::swarm_of({7});
  const sim::swarm changed = *sim::swarm_of({7, "calm,mailbox_us,clients=1"});
  const auto value_in = [](const sim::swarm& s, std::string_view name) { return s[*s.find(name)]; };
  CHECK(value_in(changed, "mailbox_us") == value_in(drawn, "mailbox_us"));
  CHECK(value_in(changed, "disk_delay_us") == 500);
  CHECK(value_in(changed, "clients") == 1);
}

TEST_CASE("cluster: a change that makes no sense is refused") {
  const auto error_of = [](const char* changes) {
    const auto s = sim::swarm_of({1, changes});
    return s ? std::string() : s.error().detail;
  };
  CHECK(error_of("kills=1").starts_with("unknown parameter 'kills'. These exist: nodes voters "));
  CHECK(error_of("kill_ms=1s") == "'kill_ms=1s': expected a whole number");
  CHECK(error_of("calm voters=4") == "voters is 4: expected 1 to 3");
  CHECK(error_of("streams=0") == "streams is 0: expected 1 to 10000000");
  CHECK(error_of("loss_percent=101") == "loss_percent is 101: expected 0 to 100");
  CHECK(error_of("calm voters=3 standbys=1") == "voters is 3: expected 1 to 2");
  CHECK(error_of("calm wrong_clocks=2") == "wrong_clocks is 2: expected 0 to 1");
  CHECK(error_of("rot_ms=200 sync_error_ms=500").starts_with("sync_error_ms excludes rot_ms: "));
}

TEST_CASE("cluster: drawn parameters make way for chosen ones") {
  const auto value_in = [](const sim::swarm& s, std::string_view name) { return s[*s.find(name)]; };
  CHECK(value_in(*sim::swarm_of({1, "calm", 5}), "voters") == 5);
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const auto s = sim::swarm_of({seed, "nodes=5 standbys=1 rot_ms=500 streams=1 group_members=0"});
    REQUIRE_MESSAGE(s.ok(), s.error().detail);
    CHECK(value_in(*s, "rot_ms") == 500);
    CHECK(value_in(*s, "sync_error_ms") == 0);
    CHECK(value_in(*s, "voters") <= 4);
  }
}

}  // namespace cairn::testing
