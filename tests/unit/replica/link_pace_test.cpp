// When a leader gives way to a voter that is nearer to a majority.
#include "actors/cluster/round_trips.hpp"
#include "actors/replica/recent_syncs.hpp"
#include "tests/unit/replica/trio.hpp"

#include <deque>
#include <functional>
#include <random>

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

/// Says whether a node has a processor in that millisecond.
using schedule = std::function<bool(std::uint64_t)>;

schedule throttled(std::uint64_t paused_ms, std::uint64_t phase_ms = 0) {
  return [=](std::uint64_t ms) { return (ms + phase_ms) % 100 >= paused_ms; };
}

/// A node that probes another one about every 2 s, in steps of a millisecond.
struct probed_link {
  static constexpr std::uint64_t k_ms = 1'000'000;
  using wire = std::deque<std::pair<std::uint64_t, std::uint64_t>>;  // arrival and sequence

  void send(const swim::message& ping) {
    times.sent("n2", ping, now_ms * k_ms);
    ++pings;
    out.emplace_back(now_ms + delay_ms / 2, std::get<swim::ping>(ping.body).sequence);
  }
  void run_s(std::uint64_t seconds) {
    for (const std::uint64_t end_ms = now_ms + 1000 * seconds; now_ms < end_ms; ++now_ms) {
      const bool runs = own(now_ms);
      if (runs && now_ms >= probe_ms) {
        probe_ms = now_ms + 2007;
        send({swim::ping{now_ms}, {}});
      }
      if (runs && now_ms >= tick_ms && times.needs_ticks()) {
        tick_ms = now_ms + actors::round_trips::k_tick_ms;
        for (const swim::outgoing& ping : times.tick(now_ms * k_ms))
          send(ping.what);
      }
      for (; !out.empty() && out.front().first <= now_ms && other(now_ms); out.pop_front())
        back.emplace_back(now_ms + delay_ms / 2, out.front().second);
      for (; runs && !back.empty() && back.front().first <= now_ms; back.pop_front()) {
        times.received("n2", {swim::ack{back.front().second}, {}}, now_ms * k_ms);
        highest_ms = std::max(highest_ms, known_ms());
      }
    }
  }
  [[nodiscard]] std::uint64_t known_ms() const { return times.all_us()["n2"] / 1000; }

  schedule own = throttled(0);
  schedule other = throttled(0);
  std::uint64_t delay_ms = 0;
  actors::round_trips times;
  wire out;
  wire back;
  std::uint64_t now_ms = 0;
  std::uint64_t probe_ms = 0;
  std::uint64_t tick_ms = 0;
  std::uint64_t pings = 0;
  std::uint64_t highest_ms = 0;
};

TEST_CASE("round trips: pauses of the nodes never make a link slow, however they overlap") {
  for (const std::uint64_t own_ms : {0U, 20U, 50U, 80U}) {
    for (const std::uint64_t other_ms : {50U, 90U}) {
      for (std::uint64_t phase_ms = 0; phase_ms < 100; phase_ms += 10) {
        INFO("pauses of ", own_ms, " and ", other_ms, " ms, ", phase_ms, " ms apart");
        probed_link link;
        link.own = throttled(own_ms);
        link.other = throttled(other_ms, phase_ms);
        link.run_s(30);
        CHECK(1000 * link.highest_ms < actors::link_pace::k_gain_us_min);
      }
    }
  }
}

TEST_CASE("round trips: a processor that is shared with busy programs makes no link slow") {
  std::mt19937 random(1);
  std::vector<std::uint64_t> owners(100'000);  // of each slice of 6 ms
  std::ranges::generate(owners, [&] { return random() % 8; });
  probed_link link;
  link.own = [&](std::uint64_t ms) { return owners.at(ms / 6) == 0; };
  link.other = [&](std::uint64_t ms) { return owners.at(ms / 6) == 1; };
  link.run_s(600);
  CHECK(1000 * link.highest_ms < actors::link_pace::k_gain_us_min);
}

TEST_CASE("round trips: the next probe finds a slow link and its recovery, also between pauses") {
  for (const std::uint64_t paused_ms : {0U, 50U}) {
    for (const std::uint64_t delay_ms : {12U, 40U, 200U}) {
      probed_link link;
      link.own = link.other = throttled(paused_ms);
      link.run_s(10);
      link.delay_ms = delay_ms;
      link.run_s(2);
      CHECK(link.known_ms() == delay_ms);
      link.delay_ms = 0;
      link.run_s(2);
      CHECK(link.known_ms() == 0);
    }
  }
}

TEST_CASE("round trips: a steady link costs one series of pings if it is slow, and else none") {
  for (const std::uint64_t delay_ms : {2U, 80U}) {
    probed_link link;
    link.delay_ms = delay_ms;
    link.run_s(60);
    CHECK(link.known_ms() == delay_ms);
    CHECK(link.pings == 30 + (delay_ms == 2 ? 0 : actors::round_trips::k_series_pings));
  }
}

TEST_CASE("round trips: a link that cannot be measured costs at most ten extra pings a second") {
  probed_link link;
  link.own = throttled(50);
  link.other = throttled(50, 50);
  link.run_s(60);
  CHECK(link.pings <= 30 + 600);
}

TEST_CASE("round trips: a series without answers ends") {
  probed_link link;
  link.delay_ms = 40;
  link.other = [](std::uint64_t ms) { return ms < 30; };
  link.run_s(1);
  CHECK(link.times.needs_ticks());
  link.run_s(5);
  CHECK_FALSE(link.times.needs_ticks());
  CHECK(link.times.all_us().empty());
}

TEST_CASE("round trips: late probes only start a series, and the answer of a helper is ignored") {
  actors::round_trips times;
  std::uint64_t sequence = 0;
  const auto probe = [&](const std::string& answers, std::uint64_t took_us) {
    times.sent("n2", {swim::ping{++sequence}, {}}, 0);
    return times.received(answers, {swim::ack{sequence}, {}}, took_us * 1000);
  };
  CHECK(probe("n2", 300));
  CHECK(probe("n2", 90'000));
  CHECK_FALSE(probe("n3", 90'000));
  CHECK(probe("n2", 80'000));
  CHECK(times.all_us() == std::map<std::string, std::uint64_t>{{"n2", 300}});
  CHECK(actors::round_trips::answer(times.tick(100'000'000).at(0).what));
  CHECK_FALSE(actors::round_trips::answer({swim::ping{sequence}, {}}));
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
