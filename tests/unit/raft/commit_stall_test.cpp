// A leader whose entries do not get through although its heartbeats do.

#include "storage/base/text.hpp"
#include "tests/unit/raft/group.hpp"

#include <algorithm>

namespace cairn::raft {
namespace {

constexpr int k_stall_ticks = 80;  // core_config::commit_stall_ticks

/// Loses entries with a payload that `from` sends, to `to` or to anybody.
raft_group::filter large_lost(std::uint64_t from, std::uint64_t to = 0) {
  return [from, to](const message& m) {
    const auto* append = std::get_if<append_request>(&m.body);
    if (append == nullptr || m.from != node_id(from)) return false;
    if (to != 0 && m.to != node_id(to)) return false;
    return std::any_of(append->entries.begin(), append->entries.end(),
                       [](const entry& e) { return e.payload.size() >= 600; });
  };
}

std::uint64_t leader_of(raft_group& group, std::uint64_t count) {
  for (std::uint64_t i = 1; i <= count; ++i)
    if (group[i].core.as() == role::leader) return i;
  return 0;
}

}  // namespace

TEST_CASE("commit stall: a leader whose entries are lost gives way, and another one commits") {
  raft_group group(3);
  raft_node& first = group.elect(1);
  first.propose(1, 1000);
  group.tick(k_stall_ticks - 2, large_lost(1));
  CHECK(first.core.as() == role::leader);
  group.tick(5, large_lost(1));
  CHECK(first.core.as() == role::follower);
  REQUIRE_FALSE(first.notices.empty());
  CHECK(first.notices.back().kind == notice_kind::commit_stalled);
  const std::uint64_t next = leader_of(group, 3);
  REQUIRE(next != 0);
  CHECK(next != 1);
  group[next].propose(2, 1000);
  group.tick(3, large_lost(1));
  REQUIRE(group[next].answers.size() == 1);
  CHECK(group[next].answers[0].outcome == proposal_outcome::ok);
  group.tick(300, large_lost(1));
  CHECK(leader_of(group, 3) == next);
}

TEST_CASE("commit stall: a leader without pending entries stays") {
  raft_group group(3);
  raft_node& leader = group.elect(1);
  leader.propose(1, 10);
  group.tick(3 * k_stall_ticks, large_lost(1));
  CHECK(leader.core.as() == role::leader);
}

TEST_CASE(
    "commit stall: a follower whose disk does not finish is not a reason for another leader") {
  raft_group group(3);
  raft_node& leader = group.elect(1);
  group.tick(3);
  group[2].instant_disk = group[3].instant_disk = false;
  leader.propose(1, 1000);
  group.tick(3 * k_stall_ticks);
  CHECK(leader.core.as() == role::leader);
  CHECK(leader.answers.empty());
  group[2].write_all();
  group.tick(3);
  CHECK(leader.answers.size() == 1);
}

TEST_CASE("commit stall: a slow link that still moves bytes is not a reason for another leader") {
  raft_group group(3);
  raft_node& leader = group.elect(1);
  leader.propose(1, 1000);
  for (int i = 0; i < 30; ++i) {
    group.tick(k_stall_ticks / 4, large_lost(1));
    leader.step(bytes_arrived{node_id(3)});
  }
  CHECK(leader.core.as() == role::leader);
  group.tick(2 * k_stall_ticks + 5, large_lost(1));
  CHECK(leader.core.as() != role::leader);
}

TEST_CASE("commit stall: a follower that takes small entries does not hold up a group of five") {
  raft_group group(5);
  raft_node& leader = group.elect(1);
  leader.propose(1, 1000);
  const auto lost = [](const message& m) {
    return large_lost(1, 3)(m) || large_lost(1, 4)(m) || large_lost(1, 5)(m);
  };
  for (int i = 0; i < 2 * k_stall_ticks; ++i) {
    if (leader.core.as() == role::leader && i % 10 == 0) leader.propose(100 + i, 10);
    group.tick(1, lost);
  }
  CHECK(leader.core.as() == role::follower);
  CHECK(leader_of(group, 5) > 1);
}

TEST_CASE("commit stall: the only possible leader is elected again") {
  raft_group group(3);
  raft_node& leader = group.elect(1);
  const auto lost = [](const message& m) { return large_lost(1)(m) || testing::cut_off({3})(m); };
  leader.propose(1, 1000);
  group.tick(k_stall_ticks + 5, lost);
  CHECK(leader.core.as() == role::follower);
  group.tick(100, lost);
  group.tick(60, testing::cut_off({3}));
  CHECK(leader.core.as() == role::leader);
  CHECK(leader.core.commit_index() == leader.core.log().last_index());
}

}  // namespace cairn::raft
