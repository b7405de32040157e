// A simulated cluster that does only what a test tells it. All checks of a random run apply.
#pragma once

#include "apps/sim/model/records.hpp"
#include "apps/sim/scenario.hpp"

#include <doctest/doctest.h>

namespace cairn::testing {

struct script : sim::scenario {
  /// It has three nodes and no clients, unless `changes` say otherwise. See sim::run_choice.
  explicit script(const std::string& changes = {})
      : scenario(1, *sim::swarm_of({1, "calm clients=0 " + changes})) {
    rest();
  }

  void wait_until(const char* what, const std::function<bool()>& holds) {
    run_until(what, holds);
    require_ok();
  }
  void rest() {
    wait_until("waits for rest", [this] { return is_at_rest(); });
  }
  [[nodiscard]] sim::node& follower() {
    return *std::ranges::find_if_not(nodes, &sim::node::leads);
  }
  void make_leader(sim::node& next) {
    leader()->transfer_leadership(next.id);
    wait_until("waits for a transfer", [&] { return next.leads() && is_at_rest(); });
  }

  /// Through the leader. It must succeed.
  append_outcome commit(const proto::command& c) {
    append_outcome got = write(*leader(), c);
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    return got;
  }
  append_outcome append(std::string_view stream, std::size_t bytes = 100) {
    const shared_bytes record = sim::encode_records({next_value()}, {bytes});
    return commit({stream, proto::op::append{record.span(), 1}});
  }

  /// Ends the run, with the last checks.
  void end() {
    finish();
    require_ok();
  }

private:
  void require_ok() const { REQUIRE_MESSAGE(ok(), (report().last_events + failure())); }
};

}  // namespace cairn::testing
