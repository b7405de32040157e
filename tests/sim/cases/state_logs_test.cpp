// Makes long logs for tests/data/state_logs. Its README says how to run this.
#include "tests/sim/cases/script.hpp"
#include "tests/unit/state_digests/state_log.hpp"

namespace cairn::testing {

TEST_CASE("record the logs of a cluster version" * doctest::skip()) {
  const char* const version = std::getenv("CAIRN_RECORD_VERSION");  // NOLINT(concurrency-mt-unsafe)
  const char* const path = std::getenv("CAIRN_RECORD_LOGS");        // NOLINT(concurrency-mt-unsafe)
  REQUIRE((version != nullptr && path != nullptr));
  std::string logs;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    const std::string changes = fmt::format(
        "calm kill_ms identity_percent conditional_percent erase_ms retention_ms upload_ms "
        "upgrade_at_ms=10000000 old_version={} record_bytes_max=40 streams=4 manage_ms=400 "
        "undo_ms=5000 trim_ms=1000 access_ms=500 quota_ms=500 keyed_ms=300 transactors=2 "
        "topic_ms=1000 workers=2 subscriptions=2 subscribe_ms=500 durable_ms=500 think_ms=300",
        version);
    sim::scenario run(seed, *sim::swarm_of({seed, changes}));
    run.run_to(20 * sim::k_ns_per_s);
    REQUIRE_MESSAGE(run.ok(), run.failure());
    put_log_start(logs, fmt::format("v{}.{}", version, 100 + seed), {});
    actors::applied_point last;
    for (log_index i(1); i <= run.records.applied(); i = i.next()) {
      put_log_entry(logs, run.entry(i), last);
      last.timestamp_ms = run.entry(i).timestamp_ms;
    }
  }
  std::ofstream(path, std::ios::binary | std::ios::app) << logs;
}

}  // namespace cairn::testing
