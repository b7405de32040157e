// When a leader gives way to a voter that is nearer to a majority.
#include "actors/cluster/round_trips.hpp"
#include "actors/replica/recent_syncs.hpp"
#include "tests/unit/replica/trio.hpp"

namespace cairn::testing::link_pace_test {

struct spread_group : replica_group {
  spread_group() : replica_group(3) {}

  /// The links of `far` take `far_us`, and the third one `near_us`.
  void place(const replica_host& far, std::uint64_t far_us, std::uint64_t near_us = 500) {
    for (std::uint64_t from = 1; from <= 3; ++from) {
      std::map<raft::node_id, std::uint64_t> times_us;
      for (std::uint64_t to = 1; to <= 3; ++to) {
        const bool is_far = from == number_of(far) || to == number_of(far);
        if (to != from) times_us[raft::node_id(to)] = is_far ? far_us : near_us;
      }
      (*this)[from].it.set_round_trips(times_us);
    }
  }
  void wait_s(int seconds) { tick(20 * seconds); }

  replica_host& first = elect();
};

TEST_CASE("link pace: a distant leader gives way after 5 s, and the next one stays") {
  spread_group group;
  group.place(group.first, 40'000);
  group.wait_s(4);
  CHECK(group.first.it.leads());
  group.wait_s(2);
  CHECK_FALSE(group.first.it.leads());
  const term_id term = group.first.it.core().term();
  group.wait_s(30);
  CHECK(group.first.it.core().term() == term);
}

TEST_CASE("link pace: small differences, and links that are all slow, move no leader") {
  for (const auto& [far_us, near_us] : {std::pair(9'000U, 200U), {90'000U, 30'000U}}) {
    spread_group group;
    group.place(group.first, far_us, near_us);
    group.wait_s(30);
    CHECK(group.first.it.leads());
  }
}

TEST_CASE("link pace: a leader that an operator has chosen stays until its links get worse") {
  spread_group group;
  replica_host& far = group.follower();
  group.place(far, 40'000);
  group.first.it.transfer(1, raft::node_id(group.number_of(far)));
  group.wait_s(30);
  CHECK(far.it.leads());
  group.place(far, 100'000);
  group.wait_s(6);
  CHECK_FALSE(far.it.leads());
}

TEST_CASE("link pace: a leader whose own entries may fill its links stays") {
  spread_group group;
  group.place(group.first, 40'000);
  for (request_id id = 1; id <= 60; ++id) {
    group.first.it.append(1, {item_of(id, 100 * k_kib_bytes, 100'000)});
    group.tick(4);
  }
  CHECK(group.first.it.leads());
}

TEST_CASE("link pace: round trips say nothing while the window is full") {
  actors::link_pace pace;
  pace.measured(40'000);
  pace.heard(raft::node_id(2), 500);
  for (std::uint64_t s = 0; s < 30; ++s)
    CHECK_FALSE(pace.judge(s % 4 == 0, s * 1'000'000'000));
}

TEST_CASE("round trips: one late answer does not count, nor does that of a helper") {
  actors::round_trips times;
  std::uint64_t sequence = 0;
  const auto probe = [&](const std::string& answers, std::uint64_t took_us) {
    times.sent("n2", {swim::ping{++sequence}, {}}, 0);
    return times.received(answers, {swim::ack{sequence}, {}}, took_us * 1000);
  };
  CHECK(probe("n2", 300));
  CHECK(probe("n2", 90'000));
  CHECK_FALSE(probe("n3", 90'000));
  CHECK(times.all_us() == std::map<std::string, std::uint64_t>{{"n2", 300}});
  CHECK(probe("n2", 80'000));
  CHECK(times.all_us().at("n2") == 80'000);
}

TEST_CASE("recent syncs: many quick ones do not hide a slow disk, and a minute ends its trouble") {
  constexpr std::uint64_t k_ms = 1'000'000;
  actors::recent_syncs syncs;
  std::uint64_t now_ns = 0;
  for (int i = 0; i < 2000; ++i)
    syncs.add(k_ms / 5, 100, now_ns += 5 * k_ms);
  for (int i = 0; i < 30; ++i)
    syncs.add(150 * k_ms, 100, now_ns += 150 * k_ms);
  CHECK(syncs.mean_ns(now_ns) > 100 * k_ms);
  CHECK(syncs.total(now_ns + 62'000 * k_ms).count == 0);
}

}  // namespace cairn::testing::link_pace_test
