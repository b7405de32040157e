// Members that assume different cluster versions.
#include "tests/sim/cases/script.hpp"

namespace cairn::testing {

TEST_CASE("upgrade: a leader that assumes an older version than its state still ends removals") {
  script s(fmt::format("undo_ms=5000 upgrade_at_ms=1 old_version={}",
                       proto::k_cluster_version_undo - 1));
  sim::node& old = *s.leader();
  sim::node& upgraded = s.follower();
  upgraded.crash();
  upgraded.start();
  s.rest();
  s.make_leader(upgraded);
  const auto summary = [&old] { return old.store->streams()->summary(); };
  s.wait_until("waits for the rules",
               [&] { return summary().rules == proto::k_cluster_version_max; });
  s.append("s/1");
  s.commit({"s/1", proto::op::remove{}});

  s.make_leader(old);
  REQUIRE(summary().kept_removals == 1);
  s.wait_until("waits until the removal ends", [&] { return summary().kept_removals == 0; });
  s.end();
}

}  // namespace cairn::testing
