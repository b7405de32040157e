// A copy of a simulated cluster meets the limits of the node that it goes into.
#include "apps/backup/restore.hpp"
#include "apps/sim/cluster/bucket_advice.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "apps/sim/workloads/backups/restored_stream.hpp"
#include "apps/sim/workloads/copies/copy_limits.hpp"
#include "apps/sim/workloads/copies/finished_copy.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "tests/sim/cases/script.hpp"

namespace cairn::testing {

TEST_CASE("copy: a restore stops when clients take its space, and resumes when there is more") {
  script s;
  s.append("default");
  s.append("default");
  s.rest();
  sim_env clock;
  sim_bucket bucket(clock);
  const auto target = bucket.open();
  const std::atomic<bool> never = false;
  backup::pacer pace{never};
  const auto reads_of = [](const actors::log_store& store) {
    return [from = &store](const read_request& request) {
      return sim::read_backup_page(*from, request);
    };
  };
  REQUIRE(backup::take_backup({"old", reads_of(*s.leader()->store)}, *target, "", true, pace).ok());
  const backup::restore_plan plan = *backup::plan_restore(*target, {}, "", pace);

  sim::lone_node busy(1, plan.source.log_ms + 1);
  const shared_bytes own = sim::encode_records({1}, {});
  REQUIRE(busy.write(sim::item_of({"default", proto::op::append{own.span(), 1}})).code ==
          errc::none);
  sim::copy_limits limits;
  const auto link = limits.around(
      {"new", reads_of(busy.store()), [&busy](auto page) { return busy.restore(page); }}, true);
  const auto restore = [&] {
    return backup::restore(link, *target, plan, {.prefix = {}, .as = "old/"}, pace).code();
  };
  const auto copied = [&] { return sim::read_restored(busy.store(), "old/default"); };

  limits.free_bytes = 150;
  CHECK(restore() == errc::limit_reached);
  CHECK(!copied().ok());

  limits = {};
  limits.commands_until_full = 2;  // the guards first run between these two
  CHECK(restore() == errc::limit_reached);
  CHECK(copied()->records.empty());

  limits = {};
  REQUIRE(restore() == errc::none);
  CHECK(copied()->records.size() == 2);
  CHECK(sim::back_up_and_expire(busy) == "");
  CHECK(copied()->records.empty());
  s.end();
}

}  // namespace cairn::testing
