// More appends than the disks can take at once.
#include "tests/sim/cases/script.hpp"

namespace cairn::testing {

TEST_CASE("load: a backlog causes no election, and keeps the disk busy") {
  constexpr std::uint64_t k_appends = 50;
  script s("disk_kib_per_s=1000");
  sim::node& leader = *s.leader();
  const term_id term = leader.status.term;
  const std::uint64_t begun_ns = s.now_ns();
  std::vector<errc> codes;
  for (std::uint64_t i = 0; i < k_appends; ++i) {
    const shared_bytes record = sim::encode_records({s.next_value()}, {100 * k_kib_bytes});
    const proto::command c{"default", proto::op::append{record.span(), 1}};
    append_item item = proto::encode_write({&c, 1});
    item.deadline_ns = begun_ns + 10 * sim::k_ns_per_s;
    const auto answered = [&codes](const append_outcome& got) { codes.push_back(got.code); };
    REQUIRE(leader.port->submit(sim::replica_port::k_operator, item, answered).ok());
  }
  leader.driver->drive_soon();
  s.wait_until("waits for the answers", [&] { return codes.size() == k_appends; });
  CHECK(codes == std::vector(k_appends, errc::none));
  CHECK(leader.status.term == term);
  CHECK(s.now_ns() - begun_ns < 6 * sim::k_ns_per_s);  // virtual time; the disk needs 5 s
  s.end();
}

}  // namespace cairn::testing
