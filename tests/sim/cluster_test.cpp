// Whole clusters under faults, one for each seed: `cairn sim` as a test. A failing seed is repeated
// with  cairn sim --seed N  or  CAIRN_SIM_SEED=N cluster_sim_tests,  and becomes a scripted case
// (docs/internals/simulation.md). CAIRN_SIM_SEEDS sets how many are tried.

#include "apps/sim/run.hpp"
#include "tests/support/paths.hpp"

#include <charconv>
#include <cstdlib>
#include <cstring>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fstream>
#include <sstream>

namespace cairn::testing {
namespace {

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  if (text == nullptr) return otherwise;
  std::uint64_t value = otherwise;
  std::from_chars(text, text + std::strlen(text), value);
  return value;
}

std::uint64_t seed_count() {
  return from_environment("CAIRN_SIM_SEEDS", 100);
}

// The lines "cluster <seed> <what was wrong>" of tests/data/seeds.txt.
std::vector<std::uint64_t> seeds_that_failed() {
  std::vector<std::uint64_t> seeds;
  std::ifstream file(cairn::testing::source_path("tests/data/seeds.txt"));
  for (std::string line; std::getline(file, line);) {
    std::istringstream words(line);
    std::string test;
    std::uint64_t seed = 0;
    if (words >> test && test == "cluster" && words >> seed) seeds.push_back(seed);
  }
  return seeds;
}

// Few drawn swarms deliver a record so soon that it is not due yet.
void with_prompt_workers(sim::swarm& s) {
  s = {};
  s.clients = 2;
  s.workers = s.subscriptions = 3;
  s.work_ms = 100;
  s.subscribe_ms = 300;
}

// Few drawn swarms have all of these, and a network that lets many backups end.
sim::swarm with_many_backups(const sim::swarm& drawn, std::uint64_t seed) {
  sim::swarm s;
  for (const auto kept :
       {&sim::swarm::segment_bytes, &sim::swarm::kill_ms, &sim::swarm::transfer_ms,
        &sim::swarm::erase_ms, &sim::swarm::compress_ms, &sim::swarm::large_one_in,
        &sim::swarm::keys, &sim::swarm::workers, &sim::swarm::subscribe_ms, &sim::swarm::topic_ms,
        &sim::swarm::batch_producers, &sim::swarm::group_members, &sim::swarm::retention_ms,
        &sim::swarm::undo_ms})
    s.*kept = drawn.*kept;
  s.trim_ms = s.retention_ms != 0 ? drawn.trim_ms : 0;
  s.upload_ms = seed % 2 * 200;
  s.founders = 1 + seed % 3;
  s.nodes = s.founders + 3;
  s.clients = 1;
  s.streams = 3;
  s.transactors = 2;
  s.keyed_ms = s.think_ms = 200;
  s.backup_ms = s.member_ms = s.manage_ms = 400;
  return s;
}

// Few drawn swarms have workers that are behind in streams with gaps.
void with_workers_among_gaps(sim::swarm& s) {
  sim::swarm chosen;
  for (const auto kept : {&sim::swarm::power_cut_ms, &sim::swarm::transfer_ms,
                          &sim::swarm::segment_bytes, &sim::swarm::poison_one_in})
    chosen.*kept = s.*kept;
  s = chosen;
  s.clients = 1;
  s.transactors = s.workers = s.subscriptions = 3;
  s.keys = 40;
  s.keyed_ms = 60;
  s.subscribe_ms = s.work_ms = s.think_ms = 400;
}

// Few drawn swarms change the cluster's retention, or delete a topic that has records.
void with_many_undos(sim::swarm& s, std::uint64_t seed) {
  s = {};
  s.clients = s.batch_producers = s.transactors = 1;
  s.group_members = 2;
  s.streams = 3;
  s.segment_bytes = 4096;
  s.down_ms = s.regret_ms = 100;
  s.keyed_ms = s.think_ms = s.kafka_think_ms = 200;
  s.manage_ms = s.topic_ms = s.trim_ms = 400;
  s.flag_ms = 1000;
  s.undo_ms = s.retention_ms = 8000;
  s.upload_ms = seed % 2 * 1000;
}

// Few drawn swarms have all of these, with transactions, copies and backups.
void with_standbys_and_tenants(sim::swarm& s) {
  sim::swarm chosen;
  for (const auto kept : {&sim::swarm::power_cut_ms, &sim::swarm::disk_full_ms,
                          &sim::swarm::erase_ms, &sim::swarm::undo_ms, &sim::swarm::transfer_ms})
    chosen.*kept = s.*kept;
  s = chosen;
  s.nodes = 5;
  s.standbys = s.clients = s.transactors = 2;
  s.distance_ms = s.identity_percent = 50;
  s.streams = 3;
  s.segment_bytes = 4096;
  s.keyed_ms = s.think_ms = 200;
  s.access_ms = s.quota_ms = s.manage_ms = 400;
  s.backup_ms = 8000;
}

}  // namespace

TEST_CASE("cluster: all invariants hold for every seed") {
  const std::uint64_t only = from_environment("CAIRN_SIM_SEED", 0);
  const std::uint64_t last = only != 0 ? only : seed_count();
  std::uint64_t appends = 0;
  std::uint64_t restarts = 0;
  std::uint64_t leaders = 0;
  std::uint64_t replays = 0;
  std::uint64_t cleanings = 0;
  std::uint64_t copies = 0;
  std::uint64_t packs = 0;
  std::uint64_t cuts = 0;
  std::array<std::uint64_t, 10> deliveries{};
  std::array<std::uint64_t, 7> kafka{};
  for (std::uint64_t seed = only; seed <= last; ++seed) {  // 0 stands for a chosen swarm
    const sim::seed_result result =
        seed == 0 ? sim::run_seed(1, 0, with_prompt_workers) : sim::run_seed(seed);
    appends += result.report.appends_ok;
    restarts += result.report.restarts;
    leaders += result.report.leaders;
    replays += result.report.replays;
    cleanings += result.report.cleanings;
    copies += result.report.copies;
    packs += result.report.packs;
    cuts += result.report.cuts_read;
    const sim::delivery_counts& d = result.report.deliveries;
    std::ranges::transform(deliveries,
                           std::array{d.done, d.dead_letters, d.resumed, d.timeouts, d.lost_acks,
                                      d.appends, d.seeks, d.redriven, d.delays, d.not_due},
                           deliveries.begin(), std::plus());
    const sim::kafka_counts& k = result.report.kafka;
    std::ranges::transform(kafka,
                           std::array{k.generations, k.replacements, k.commits, k.refused_commits,
                                      k.batches, k.replays, k.wraps},
                           kafka.begin(), std::plus());
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
  }
  MESSAGE(
      fmt::format("{} acknowledged appends, {} of them replayed, {} leaders, {} restarts, {} "
                  "cleanings, {} copies, {} packs, {} cuts read",
                  appends, replays, leaders, restarts, cleanings, copies, packs, cuts));
  MESSAGE(
      fmt::format("done, dead letters, resumed, timeouts, lost acks, acks with appends, seeks, "
                  "redriven, delays, not due: {}",
                  fmt::join(deliveries, ", ")));
  MESSAGE(fmt::format("generations, replacements, commits, refused, batches, replays, wraps: {}",
                      fmt::join(kafka, ", ")));
  // A run without activity proves nothing.
  CHECK(appends > 100);
  CHECK(leaders > 1);
  if (only == 0) CHECK(replays > 0);
  if (only == 0) CHECK(std::min({cleanings, copies, packs, cuts}) > 0);
  if (only == 0) CHECK(std::ranges::min(deliveries) > 0);
  if (only == 0) CHECK(std::ranges::min(kafka) > 0);
}

TEST_CASE("cluster: leases span the gaps of compaction and of aborts") {
  std::uint64_t spanned = 0;
  for (std::uint64_t seed = 1; seed <= std::max<std::uint64_t>(seed_count() / 10, 5); ++seed) {
    const sim::seed_result result = sim::run_seed(seed, 0, with_workers_among_gaps);
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    spanned += result.report.deliveries.spanned;
  }
  MESSAGE(fmt::format("{} gaps in leases", spanned));
  CHECK(spanned > 0);
}

TEST_CASE("cluster: packs get lost, copies outlive their wait, and survivors are recovered") {
  const auto counts_with = [](sim::bucket_mishap mishap) {
    const sim::seed_result result = sim::run_seed(1, 0, [mishap](sim::swarm& s) {
      s = {};
      s.clients = 1;
      s.streams = 3;
      s.manage_ms = s.upload_ms = 500;
      s.erase_ms = 6000;
      s.mishap = mishap;
    });
    CHECK_MESSAGE(result.ok(), sim::failure_text(1, 0, result));
    return result.report.mishaps;
  };
  CHECK(counts_with(sim::bucket_mishap::packs_given_up).lost_packs > 0);
  CHECK(counts_with(sim::bucket_mishap::started_copy).outrun_copies > 0);
  CHECK(counts_with(sim::bucket_mishap::recovery).recoveries > 0);
}

TEST_CASE("cluster: transactions end in every way, and readers pass the gaps of rounds") {
  const sim::seed_result result = sim::run_seed(1, 0, [](sim::swarm& s) {
    s = {};
    s.clients = 1;
    s.fault_ms = 60'000;
    s.keyed_ms = s.think_ms = 200;
    s.transactors = 3;
  });
  CHECK_MESSAGE(result.ok(), sim::failure_text(1, 0, result));
  const sim::gap_counts& g = result.report.gaps;
  const std::array counts{g.commits, g.aborts, g.timeouts, g.fenced,     g.offsets,
                          g.rounds,  g.purges, g.skipped,  g.count_trims};
  CHECK_MESSAGE(std::ranges::min(counts) > 0, fmt::format("{}", fmt::join(counts, ", ")));
}

TEST_CASE("cluster: every kind of restore gives a past state, while all members are replaced") {
  const std::uint64_t only = from_environment("CAIRN_SIM_SEED", 0);
  const std::uint64_t last = only != 0 ? only : std::max<std::uint64_t>(seed_count() / 10, 3);
  std::array<std::uint64_t, 9> counts{};
  for (std::uint64_t seed = std::max<std::uint64_t>(only, 1); seed <= last; ++seed) {
    const sim::seed_result result =
        sim::run_seed(seed, 0, [seed](sim::swarm& s) { s = with_many_backups(s, seed); });
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    const sim::backup_counts& b = result.report.backups;
    std::ranges::transform(
        counts,
        std::array{b.full, b.incremental, b.newest, b.by_number, b.by_time, b.by_position,
                   b.of_history, b.resumed, result.report.removed},
        counts.begin(), std::plus());
  }
  MESSAGE(
      fmt::format("full, incremental, newest, by number, time, position, history, resumed, "
                  "removed: {}",
                  fmt::join(counts, ", ")));
  if (only == 0) CHECK(std::ranges::min(counts) > 0);
}

TEST_CASE("cluster: every kind of removal is undone") {
  std::array<std::uint64_t, 8> counts{};
  for (std::uint64_t seed = 1;
       seed <= seed_count() / 25 || (seed <= 30 && std::ranges::min(counts) == 0); ++seed) {
    const sim::seed_result result =
        sim::run_seed(seed, 0, [seed](sim::swarm& s) { with_many_undos(s, seed); });
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    const sim::undo_counts& u = result.report.undos;
    std::ranges::transform(counts,
                           std::array{u.deletions, u.topics, u.trims, u.retentions, u.of_cluster,
                                      u.too_late, u.resumed, u.overdue},
                           counts.begin(), std::plus());
  }
  MESSAGE(fmt::format(
      "deletions, topics, trims, retentions, of the cluster, too late, resumed, overdue: {}",
      fmt::join(counts, ", ")));
  CHECK(std::ranges::min(counts) > 0);
}

TEST_CASE("cluster: standbys are recovered and promoted, while access and quotas change") {
  std::array<std::uint64_t, 8> counts{};
  for (std::uint64_t seed = 1;
       seed <= seed_count() / 25 || (seed <= 30 && std::ranges::min(counts) == 0); ++seed) {
    const sim::seed_result result = sim::run_seed(seed, 0, with_standbys_and_tenants);
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    const sim::run_report& r = result.report;
    std::ranges::transform(counts,
                           std::array{r.standbys.absences, r.standbys.promotions,
                                      r.standbys.recoveries, r.access.patches, r.access.revoked,
                                      r.access.expired, r.quotas.refusals, r.quotas.exact_figures},
                           counts.begin(), std::plus());
  }
  MESSAGE(fmt::format(
      "absences, promotions, recoveries, patches, revoked, expired, refusals, exact figures: {}",
      fmt::join(counts, ", ")));
  CHECK(std::ranges::min(counts) > 0);
}

TEST_CASE("cluster: packs stay for standbys, and lost ones for removals") {
  const auto with_bucket = [](sim::swarm& s) {
    sim::swarm chosen;
    for (const auto kept : {&sim::swarm::power_cut_ms, &sim::swarm::erase_ms, &sim::swarm::undo_ms,
                            &sim::swarm::transfer_ms})
      chosen.*kept = s.*kept;
    s = chosen;
    s.nodes = 4;
    s.standbys = 1;
    s.clients = s.streams = 3;
    s.segment_bytes = 4096;
    s.think_ms = s.upload_ms = 200;
    s.manage_ms = 400;
    s.mishap = sim::bucket_mishap::packs_given_up;
  };
  std::uint64_t absences = 0;
  std::uint64_t lost = 0;
  for (std::uint64_t seed = 1; seed <= seed_count() / 25 || (seed <= 30 && absences * lost == 0);
       ++seed) {
    const sim::seed_result result = sim::run_seed(seed, 0, with_bucket);
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    absences += result.report.standbys.absences;
    lost += result.report.mishaps.lost_packs;
  }
  CHECK(absences * lost > 0);
}

TEST_CASE("cluster: a seed that failed once does not fail again") {
  for (const std::uint64_t seed : seeds_that_failed()) {
    const sim::seed_result result = sim::run_seed(seed);
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
    // Older seeds failed without standbys, access, quotas, undo, backups and founders, then also
    // without large records, keys, Kafka, workers or Durable Streams.
    sim::swarm older = result.config;
    older.standbys = older.access_ms = older.quota_ms = 0;
    for (std::uint64_t* const clients :
         {&older.undo_ms, &older.founders, &older.backup_ms, &older.large_one_in, &older.keyed_ms,
          &older.topic_ms, &older.workers, &older.durable_ms}) {
      if (std::exchange(*clients, 0) == 0) continue;
      const auto plain = sim::run_seed(seed, 0, [&older](sim::swarm& s) { s = older; });
      CHECK_MESSAGE(plain.ok(), sim::failure_text(seed, 0, plain));
    }
  }
}

TEST_CASE("cluster: the same seed gives the same run") {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const sim::run_report first = sim::run_seed(seed).report;
    const sim::run_report second = sim::run_seed(seed).report;
    CHECK(first.broken == second.broken);
    CHECK(first.event_count == second.event_count);
    CHECK(first.trace_hash == second.trace_hash);
  }
  CHECK(sim::run_seed(1).report.trace_hash != sim::run_seed(2).report.trace_hash);
}

TEST_CASE("cluster: the recording of a core replays exactly") {
  for (std::uint64_t seed = 1; seed <= seed_count() / 2; ++seed) {
    const sim::seed_result result = sim::run_seed(seed, 0, [seed](sim::swarm& s) {
      s.recorder_bytes = std::uint64_t{16 * 1024} << (seed % 4);  // the state of seven must fit
      s.kill_ms = 3000;
    });
    CHECK_MESSAGE(result.ok(), sim::failure_text(seed, 0, result));
  }
}

}  // namespace cairn::testing
