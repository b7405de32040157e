// The log's time and trims, in a group.

#include "tests/unit/replica/trio.hpp"

using namespace cairn;
using namespace cairn::testing;

namespace {

constexpr unix_ms k_year_ms = 365LL * 24 * 3'600'000;

std::size_t decisions_in(const replica_host& host) {
  std::size_t found = 0;
  for (const auto& batch : host.writes) {
    for (const raft::entry& e : batch->entries)
      found += e.kind == raft::entry_kind::control ? 1 : 0;
  }
  return found;
}

}  // namespace

TEST_CASE("time: a leader whose clock is a year ahead stamps the time of the others") {
  replica_group group(3);
  replica_host& leader = group.elect();
  leader.clock_error_ms = k_year_ms;
  group.tick(100);
  leader.it.append(1, {item_of(1)});
  group.deliver();
  REQUIRE(leader.code(1) == errc::none);
  CHECK(std::abs(leader.answer(1)->timestamp_ms - group.true_ms()) < 1'000);
  REQUIRE(leader.it.wrong_clocks().size() == 1);
  CHECK(leader.it.wrong_clocks()[0].node.value() == group.number_of(leader));
  leader.clock_error_ms = 0;
  group.tick(100);
  CHECK(leader.it.wrong_clocks().empty());
}

TEST_CASE("time: a command is stamped no earlier than it was found due") {
  replica_group group(3);
  replica_host& leader = group.elect();
  leader.clock_error_ms = k_year_ms;  // so it goes by the messages of the others
  append_item brief = write_of({"brief", proto::op::create{{{{}, {}, {}, 5000}}}});
  brief.deadline_ns = UINT64_MAX / 2;
  const unix_ms due_ms = group.true_ms() + 5000;
  leader.it.append(1, {brief});
  group.deliver();

  // The command that ends the stream waits for a slow write.
  group.tick(90);
  leader.hold_writes = true;
  leader.it.append(1, {item_of(1, 10, 60'000)});
  group.tick(20);
  REQUIRE(group.true_ms() > due_ms);
  for (std::uint64_t number = 1; number <= 3; ++number) {
    if (&group[number] != &leader) group[number].clock_error_ms = -3000;  // as from late messages
  }
  group.tick(4);
  leader.hold_writes = false;
  group.deliver();

  const raft::entry& last = leader.writes.back()->entries.back();
  std::vector<proto::command> write;
  byte_span rest = last.payload.span();
  REQUIRE(proto::next_write(rest, write));
  REQUIRE(write[0].is<proto::op::expire>());
  CHECK(last.timestamp_ms >= due_ms);
}

TEST_CASE("trim: the leader decides for all replicas, once, and no follower does") {
  replica_group group(3);
  replica_host& leader = group.elect();
  for (request_id id = 1; id <= 10; ++id)
    leader.it.append(1, {item_of(id)});
  group.deliver();
  group.follower().it.want_trim(record_offset(9), 0);
  group.tick(10);
  CHECK(decisions_in(leader) == 0);
  for (int i = 0; i < 3; ++i) {
    leader.it.want_trim(record_offset(5), 0);
    group.tick(4);
  }
  for (std::uint64_t number = 1; number <= 3; ++number) {
    CHECK(group[number].it.range().lowest == record_offset(5));
    CHECK(decisions_in(group[number]) == 1);
  }
}

TEST_CASE("trim: a decision is carried out where the disk is too full to write it") {
  replica_group group(3);
  replica_host& leader = group.elect();
  for (request_id id = 1; id <= 10; ++id)
    leader.it.append(1, {item_of(id)});
  group.deliver();
  replica_host& full = group.follower();
  full.hold_writes = true;
  leader.it.want_trim(record_offset(5), 0);
  group.tick(4);
  REQUIRE(full.writing);
  full.finish_write(errc::disk_full);
  CHECK(full.it.streams().released_early() == record_offset(5));
}
