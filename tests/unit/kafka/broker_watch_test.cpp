#include "net/kafka/broker_watch.hpp"

#include <doctest/doctest.h>

namespace cairn::net::kafka {
namespace {

/// Node 1, which leads, and a connection to it from second 15.
struct watched_node {
  watched_node() {
    add(1, false);
    add(2, false);
    look(10);
  }
  static broker_watch::time_point at(int second) {
    return broker_watch::time_point(std::chrono::seconds(second));
  }
  void add(std::uint64_t number, bool is_standby) {
    all.members.push_back({number, {}, {}, !is_standby, true, false, is_standby});
  }
  void look(int second) { watch.look(all, at(second)); }
  [[nodiscard]] bool closes_idle(int second) const {
    return watch.should_close(at(15), at(15), at(second));
  }

  broker_list all{.cluster_id = "c", .members = {}, .self = 1, .leader = 1, .coordinator = 1};
  broker_watch watch;
};

TEST_CASE("broker_watch: a standby that becomes a voter closes older connections") {
  watched_node node;
  node.add(3, true);
  node.look(20);
  CHECK_FALSE(node.closes_idle(20));
  node.all.members.back().is_standby = false;
  node.look(30);
  CHECK(node.closes_idle(30));
  CHECK_FALSE(node.watch.should_close(node.at(30), node.at(30), node.at(40)));
  CHECK_FALSE(node.closes_idle(1000));

  CHECK_FALSE(node.watch.should_close(node.at(15), node.at(40), node.at(40)));
  node.all.coordinator = 3;
  node.look(40);
  CHECK(node.watch.should_close(node.at(15), node.at(40), node.at(40)));
}

TEST_CASE("broker_watch: a removal closes connections only if they are older than some node") {
  watched_node node;
  node.all.members.pop_back();
  node.look(20);
  node.add(3, false);
  node.add(4, false);
  node.look(30);
  CHECK_FALSE(node.closes_idle(30));
  node.all.members.pop_back();
  node.look(40);
  CHECK(node.closes_idle(40));
}

}  // namespace
}  // namespace cairn::net::kafka
