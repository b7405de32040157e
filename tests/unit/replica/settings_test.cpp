// Cluster settings in a group: whose flags count, and which trims are still proposed.
#include "proto/settings_codec.hpp"
#include "tests/support/members.hpp"
#include "tests/unit/replica/trio.hpp"

namespace cairn::testing {
namespace {

/// Three nodes that run with a retention of 2 s, and have ten records.
struct flagged_group : replica_group {
  flagged_group() : replica_group(3, {.values = {.retention_ms = 2000}}) {
    for (request_id id = 1; id <= 10; ++id)
      leader->it.append(1, {item_of(id)});
    announce({2000, 2000, 2000});
    tick(4);
  }

  void announce(const std::vector<std::uint64_t>& retentions,
                std::vector<raft::member_change> changes = {},
                std::uint32_t version = proto::k_cluster_version_settings) const {
    proto::cluster_context context{"c", 10, {}, version};
    for (const std::uint64_t ms : retentions) {
      context.members.push_back(member_of(context.members.size() + 1));
      context.members.back().flags = member_flags{.values = {.retention_ms = ms}};
    }
    leader->it.change_membership(1, std::move(changes), proto::encode(context));
  }
  void set_retention(std::uint64_t ms) const {
    const std::string body = proto::encode_patch({{0, ms}});
    append_item item = item_of(100);
    item.payload = write_of({.what = proto::op::patch_settings{body}}).payload;
    leader->it.append(1, {item});
  }
  void trim_half() const {
    leader->it.want_trim(record_offset(5), leader->it.streams().settings_changes());
  }
  [[nodiscard]] std::uint64_t settled_retention() {
    tick(4);
    CHECK(follower().it.streams().settings() == leader->it.streams().settings());
    return leader->it.streams().settings().retention_ms;
  }

  replica_host* leader = &elect();
};

TEST_CASE("settings: a learner counts from its admission to its removal, also while it is down") {
  using action = raft::member_change::action;
  flagged_group group;
  group.announce({2000, 2000, 2000, 0}, {{action::add_learner, raft::node_id(4)}});
  CHECK(group.settled_retention() == 0);
  group.announce({2000, 2000, 2000, 0}, {{action::remove, raft::node_id(4)}});
  CHECK(group.settled_retention() == 2000);
}

TEST_CASE("settings: a node counts its own flags before they are committed") {
  flagged_group group;
  group.announce({500, 500, 500});
  CHECK(group.settled_retention() == 2000);
  group.announce({9000, 500, 500});
  CHECK(group.settled_retention() == 9000);
  group.set_retention(100);
  CHECK(group.settled_retention() == 100);
}

TEST_CASE("settings: below their cluster version, each node obeys its own flags") {
  flagged_group group;
  group.announce({0, 0, 0}, {}, proto::k_cluster_version_history);
  CHECK(group.settled_retention() == 2000);
}

TEST_CASE("settings: a trim waits for a change in flight, and is dropped if the value changes") {
  for (const bool by_flag : {false, true}) {
    for (const std::uint64_t ms : {2000U, 9000U}) {
      CAPTURE(by_flag);
      CAPTURE(ms);
      flagged_group group;
      by_flag ? group.announce({2000, ms, 2000}) : group.set_retention(ms);
      group.leader->run();  // written, but not committed
      group.trim_half();
      REQUIRE(group.settled_retention() == ms);
      CHECK(group.leader->it.range().lowest == record_offset(ms == 2000 ? 5 : 0));
    }
  }
}

TEST_CASE("settings: a new leader does not trim before it has applied its predecessor's change") {
  flagged_group group;
  const std::uint64_t old = group.number_of(*group.leader);
  group.set_retention(0);
  group.leader->run();
  for (raft::message& m : std::exchange(group.leader->messages, {})) {
    replica_host& to = group[m.to.value()];
    to.it.receive(raft::node_id(old), std::move(m));
  }
  group.isolate(old);
  int asked = 0;
  group.before_run = [&](replica_host& host) {
    const actors::applied_streams& streams = host.it.streams();
    if (&host == group.leader || !host.it.leads() || streams.settings().retention_ms == 0) return;
    host.it.want_trim(record_offset(5), streams.settings_changes());
    ++asked;
  };
  group.leader = &group.elect();
  REQUIRE(asked > 0);
  CHECK(group.settled_retention() == 0);
  CHECK(group.leader->it.range().lowest == record_offset(0));
}

TEST_CASE("settings: a leader proposes no trim until its new cluster version is applied") {
  constexpr std::uint32_t k_next = proto::k_cluster_version_one_history;
  flagged_group group;
  group.announce({2000, 2000, 2000}, {}, k_next - 1);
  group.tick(4);
  group.announce({2000, 2000, 2000}, {}, k_next);
  int asked = 0;
  group.before_run = [&](replica_host& host) {
    if (&host != group.leader) return;
    host.run();
    const raft::core& core = host.it.core();
    const log_index raise = core.configs().latest().index.next();
    if (core.log().last_index() < raise || host.it.streams().summary().rules == k_next) return;
    // The trim's entry would end removals by the old rules, even those that an undo holds by then.
    group.trim_half();
    host.run();
    CHECK(core.log().last_index() == raise);
    ++asked;
  };
  group.tick(4);
  REQUIRE(asked > 0);
  group.trim_half();
  group.tick(4);
  CHECK(group.leader->it.range().lowest == record_offset(5));
}

}  // namespace
}  // namespace cairn::testing
