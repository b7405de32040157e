// When a replica trusts its rules and tokens, and what the leader takes from one that is behind.
#include "proto/access.hpp"

#include "tests/unit/replica/trio.hpp"

namespace cairn::testing::access_cases {
namespace {

proto::command revoking() {
  static const std::string body = [] {
    v1::AccessCommand c;
    c.mutable_patch()->add_add("r, lost");
    return c.SerializeAsString();
  }();
  return {.what = proto::op::access{body}};
}

struct revoking_group : replica_group {
  revoking_group() : replica_group(3) {}

  void revoke() {
    append_item item = item_of(100);
    item.payload = write_of(revoking()).payload;
    leader.it.append(1, {item});
    deliver();
    REQUIRE(leader.code(100) == errc::none);
  }
  void append(request_id id, std::uint64_t epoch) {
    append_item item = item_of(id);
    item.access_epoch = epoch;
    other.it.append(1, {item});
    tick(2);
  }

  replica_host& leader = elect();
  replica_host& other = follower();
};

TEST_CASE("access: a write by the earlier rules passes only for a moment") {
  revoking_group group;
  group.revoke();
  group.tick(10);
  group.append(1, 1);
  CHECK(group.other.code(1) == errc::none);
  group.tick(24);
  group.append(2, 1);
  group.append(3, 2);
  group.append(4, 0);
  CHECK(group.other.code(2) == errc::unavailable);
  CHECK(group.other.code(3) == errc::none);
  CHECK(group.other.code(4) == errc::none);
}

TEST_CASE("access: a member that returns cannot pass on what it has allowed meanwhile") {
  revoking_group group;
  group.isolate(group.number_of(group.other));
  group.revoke();
  group.append(1, 1);
  group.heal(group.number_of(group.other));
  group.tick(6);
  CHECK(group.other.code(1) == errc::unavailable);
  CHECK(group.leader.it.streams().next_offset(k_default_stream) == record_offset(0));
}

TEST_CASE("access: a change in the log that may be committed holds up the trust") {
  for (const bool is_change : {false, true}) {
    const actors::replica_config config = replica_host::config_of(1);
    config.streams->watch_access([] {});
    raft::boot_state boot = replica_host::boot_of(1);
    boot.last = log_index(2);
    boot.next_offset = record_offset(1);
    const std::vector<proto::command> write{is_change ? revoking() : append_of("a record")};
    replica_host host(config, boot,
                      {entry_of_write(write, boot.last, record_offset(0), 1, term_id(1))});
    CHECK(config.streams->awaits_access() == is_change);
    host.run();
    CHECK_FALSE(config.streams->awaits_access());
    CHECK(config.streams->access_epoch() == (is_change ? 2 : 1));
  }
}

TEST_CASE("access: a new member does not trust the states before its admission") {
  const actors::replica_config config = replica_host::config_of(4);
  config.streams->watch_access([] {});
  replica_host host(config, replica_host::boot_of(3), {});
  host.run();
  CHECK(config.streams->awaits_access());
}

}  // namespace
}  // namespace cairn::testing::access_cases
