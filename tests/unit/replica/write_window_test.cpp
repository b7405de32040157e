#include "actors/replica/write_window.hpp"

#include "tests/unit/replica/trio.hpp"

#include <algorithm>

namespace cairn::testing::write_window_test {

constexpr std::uint64_t k_ms = 1'000'000;

/// A leader with a backlog, whose commits take a fixed time plus their bytes at a rate.
struct loaded_leader {
  /// Returns how long it took. An append is never split.
  std::uint64_t commit(std::uint64_t append_bytes = 1000) {
    const std::uint64_t bytes =
        std::max(append_bytes, window.bytes() - window.bytes() % append_bytes);
    const std::uint64_t took_ns = fixed_ns + bytes * k_ms / bytes_per_ms;
    window.proposed(last = last.next(), bytes, now_ns);
    window.applied(last, now_ns += took_ns);
    return took_ns;
  }
  std::uint64_t settle(std::uint64_t append_bytes = 1000) {
    for (int i = 0; i < 30; ++i)
      commit(append_bytes);
    return commit(append_bytes);
  }

  std::uint64_t bytes_per_ms = 125'000;
  std::uint64_t fixed_ns = k_ms;
  actors::write_window window{{}, 100 * k_ms, 1000 * k_ms};
  log_index last{};
  std::uint64_t now_ns = 0;
};

TEST_CASE("write window: it follows the rate of the disk, up and down") {
  loaded_leader leader;
  for (const std::uint64_t bytes_per_ms : {125'000U, 12'500U, 150'000U}) {
    leader.bytes_per_ms = bytes_per_ms;
    CHECK(leader.settle() / k_ms == doctest::Approx(100).epsilon(0.05));
  }
  leader.bytes_per_ms = 500'000;
  leader.settle();
  CHECK(leader.window.bytes() == 16 * k_mib_bytes);
}

TEST_CASE("write window: one stall only halves it, however much was proposed meanwhile") {
  loaded_leader leader;
  leader.settle();
  const std::uint64_t before = leader.window.bytes();
  for (std::uint64_t i = 100; i < 110; ++i)
    leader.window.proposed(log_index(i), before, leader.now_ns);
  for (std::uint64_t i = 100; i < 110; ++i)
    leader.window.applied(log_index(i), leader.now_ns + 1500 * k_ms);
  CHECK(leader.window.bytes() == before / 2);
}

TEST_CASE("write window: small commits do not change it") {
  loaded_leader leader;
  for (const std::uint64_t took_ns : {k_ms, 900 * k_ms}) {
    leader.window.proposed(leader.last = leader.last.next(), 100, leader.now_ns);
    leader.window.applied(leader.last, leader.now_ns += took_ns);
    CHECK(leader.window.bytes() == k_mib_bytes);
  }
}

TEST_CASE("write window: members that become distant still get about half of the rate") {
  loaded_leader leader{.bytes_per_ms = 40'000};
  leader.settle();
  leader.fixed_ns = 300 * k_ms;
  const std::uint64_t took_ns = leader.settle();
  CHECK(leader.window.bytes() * k_ms / took_ns > leader.bytes_per_ms * 4 / 10);
}

TEST_CASE("write window: slow appends never make it grow beyond the longest target") {
  for (const std::uint64_t append_bytes : {k_mib_bytes, 16 * k_mib_bytes}) {
    loaded_leader leader{.bytes_per_ms = 4000};
    for (int i = 0; i < 100; ++i) {
      leader.commit(append_bytes);
      CHECK(leader.window.bytes() <= 1000 * leader.bytes_per_ms);
    }
  }
}

TEST_CASE("write window: beside a light writer, a commit takes six times the quickest") {
  loaded_leader leader;
  leader.window.proposed(leader.last = leader.last.next(), 100, leader.now_ns);
  leader.window.applied(leader.last, leader.now_ns += k_ms);
  leader.settle();
  leader.window.set_contended(true);
  leader.commit();
  CHECK(leader.commit() / k_ms == 6);
  leader.window.set_contended(false);
  CHECK(leader.settle() / k_ms == doctest::Approx(100).epsilon(0.05));
}

TEST_CASE("write window: a backlog is written in parts, and none waits for a tick") {
  replica_group group(1);
  replica_host& leader = group.elect();
  leader.writes.clear();
  leader.it.append(1, {item_of(1, k_mib_bytes), item_of(2, k_mib_bytes), item_of(3, k_mib_bytes)});
  group.deliver();
  CHECK(leader.code(3) == errc::none);
  CHECK(leader.writes.at(0)->entries.size() == 1);
}

}  // namespace cairn::testing::write_window_test
