// Rotten entries on running nodes.
#include "apps/sim/faults/rot.hpp"

#include "tests/sim/cases/script.hpp"

namespace cairn::testing {

TEST_CASE("rot: a node that is cut off repairs its entry once it reaches the others") {
  script s("rot_ms=10000000");  // the nodes repair their logs, but nothing rots by itself
  const log_index entry = s.append("default").index;
  s.append("default");
  s.rest();
  sim::node& sick = s.follower();
  s.cut_off(sick);
  REQUIRE(sim::damage_entry(sick, entry, s.random));
  s.run_to(s.now_ns() + 10 * sim::k_ns_per_s);
  CHECK(sick.rot.size() == 1);

  s.heal_after(0);
  s.wait_until("waits for the repair", [&] { return sick.rot.empty(); });
  const auto got = s.read(sick, {records_query{.stream = "default", .page = {.max_records = 9}}});
  REQUIRE(got.code == errc::none);
  CHECK(got.as<records_reply>().frames.size() == 2);
  s.end();
}

TEST_CASE("rot: the simulator keeps a good copy in reach after its holders were removed") {
  script s("rot_ms=10000000");
  const log_index entry = s.append("default").index;
  s.rest();
  sim::node& sick = *s.leader();
  for (sim::node& other : s.nodes) {
    if (&other == &sick) continue;
    sick.change_members({{raft::member_change::action::remove, other.id}});
    s.wait_until("waits for a removal", [&] { return other.is_removed && s.is_at_rest(); });
    s.run_to(s.now_ns() + 20 * sim::k_ns_per_s);  // until the leader has stopped sending to it
    other.crash(crash_keep::none);
    other.start();
  }
  REQUIRE(sim::damage_entry(sick, entry, s.random));
  s.wait_until("waits for the repair", [&] { return sick.rot.empty(); });
  s.end();
}

TEST_CASE("rot: the simulator spares the bits that turn one of its records into another") {
  const shared_bytes record = sim::encode_records({455}, {});
  std::vector<std::byte> value(sizeof(std::uint64_t));
  store_le(value.data(), std::uint64_t{455});
  const auto found = std::ranges::search(record.span(), value);
  REQUIRE_FALSE(found.empty());
  const auto at = static_cast<std::size_t>(found.begin() - record.span().begin());
  CHECK(sim::forges_record(record.span(), at + 1, 0));        // 199
  CHECK(sim::forges_record(record.span(), at + 1, 1));        // 967
  CHECK_FALSE(sim::forges_record(record.span(), at, 0));      // the filler no longer fits
  CHECK_FALSE(sim::forges_record(record.span(), at + 9, 0));  // likewise
}

}  // namespace cairn::testing
