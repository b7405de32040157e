#include "apps/cairnd/node_lifecycle.hpp"

#include "storage/sim/sim_env.hpp"
#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>

using namespace cairn;

namespace {

struct recorded_events {
  /// The field "state" of the newest unread event.
  std::string last() {
    const auto page = events->after(seen, 100);
    seen = page.next;
    if (page.events.empty()) return "nothing";
    reason = testing::event_field(page.events.back(), "reason");
    return testing::event_field(page.events.back(), "state");
  }

  testing::sim_env env;
  actors::node_events_ptr events = std::make_shared<actors::node_events>(env, 1);
  apps::node_lifecycle lifecycle{events, "n1", "0.1.0"};
  std::uint64_t seen = 0;
  std::string reason;  // of that event
};

}  // namespace

TEST_CASE(
    "node lifecycle: readiness is reported when it changes, ignoring numbers in the reasons") {
  recorded_events n1;
  n1.lifecycle.check_readiness({"no leader is known"});
  CHECK(n1.last() == "not ready");
  CHECK(n1.reason == "no leader is known");
  n1.lifecycle.check_readiness({"no leader is known"});
  CHECK(n1.last() == "nothing");
  n1.lifecycle.check_readiness(
      {"no leader is known", "a write to the disk has not returned for 6 s"});
  CHECK(n1.last() == "not ready");
  CHECK(testing::mentions(n1.reason, {"leader", "6 s"}));
  n1.lifecycle.check_readiness(
      {"no leader is known", "a write to the disk has not returned for 17 s"});
  CHECK(n1.last() == "nothing");
  n1.lifecycle.check_readiness({});
  CHECK(n1.last() == "ready");
  n1.lifecycle.check_readiness({});
  CHECK(n1.last() == "nothing");
}

TEST_CASE("node lifecycle: not being ready is a warning only if it lasts") {
  recorded_events n1;
  const auto warnings_at = [&](int second, const std::vector<std::string>& unready) {
    n1.lifecycle.check_readiness(
        unready, apps::node_lifecycle::clock::time_point(std::chrono::seconds(second)));
    return n1.events->count(actors::event_kind::node, actors::event_severity::warning);
  };
  CHECK(warnings_at(0, {"no leader"}) == 0);
  CHECK(warnings_at(29, {"catching up"}) == 0);
  CHECK(warnings_at(30, {"catching up"}) == 1);
  CHECK(warnings_at(31, {}) == 1);
  CHECK(warnings_at(40, {"no leader"}) == 1);
  CHECK(warnings_at(42, {"no leader"}) == 2);
  CHECK(warnings_at(43, {"no leader"}) == 2);
}

TEST_CASE("node lifecycle: the event for a start after a kill says what recovery did") {
  recorded_events n1;
  storage::recovery_report recovery;
  recovery.clean = false;
  recovery.scanned_bytes = 4096;
  recovery.torn_bytes = 17;
  recovery.warnings = {"rebuilt an index"};
  n1.lifecycle.started(recovery, 12);
  const auto page = n1.events->after(0, 10);
  REQUIRE(page.events.size() == 2);
  CHECK(page.events[0].kind == actors::event_kind::fault);
  CHECK(testing::mentions(page.events[0].text, {"rebuilt an index"}));
  CHECK(page.events[1].kind == actors::event_kind::node);
  CHECK(page.events[1].severity == actors::event_severity::warning);
  CHECK_FALSE(testing::mentions(page.events[1].text, {"intact"}));  // it cannot know, after a cut
  const std::map fields(page.events[1].fields.begin(), page.events[1].fields.end());
  CHECK(fields.at("scanned_bytes") == "4096");
  CHECK(fields.at("torn_bytes") == "17");
  CHECK(fields.at("next_offset") == "12");
}

TEST_CASE("node lifecycle: a node reports why it stops") {
  recorded_events n1;
  n1.lifecycle.stopping("the log is fenced");
  CHECK(n1.last() == "ending");
  CHECK(n1.reason == "the log is fenced");
  n1.lifecycle.stopping(std::nullopt);
  CHECK(n1.events->count(actors::event_kind::node, actors::event_severity::info) == 1);
}

TEST_CASE("node lifecycle: refusing new clients is reported once, and accepting them again once") {
  recorded_events n1;
  n1.lifecycle.check_connections(99, 100);
  CHECK(n1.last() == "nothing");
  n1.lifecycle.check_connections(100, 100);
  CHECK(n1.last() == "crowded");
  n1.lifecycle.check_connections(104, 100);
  n1.lifecycle.check_connections(97, 100);
  CHECK(n1.last() == "nothing");
  n1.lifecycle.check_connections(12, 100);
  CHECK(n1.last() == "room");
}
