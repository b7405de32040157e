// More appends than the disks or links can take at once.
#include "tests/sim/cases/script.hpp"

namespace cairn::testing {
namespace {

struct loaded_script : script {
  using script::script;

  void submit(sim::node& to, actors::client_token client, std::size_t bytes) {
    const shared_bytes record = sim::encode_records({next_value()}, {bytes});
    const proto::command c{"default", proto::op::append{record.span(), 1}};
    append_item item = proto::encode_write({&c, 1});
    item.id = ++sent;
    item.deadline_ns = now_ns() + 10 * sim::k_ns_per_s;
    const auto note = [this, client](const append_outcome& got) {
      CHECK(got.code == errc::none);
      answered.push_back(client);
    };
    REQUIRE(to.port->submit(client, item, note).ok());
    to.driver->drive_soon();
  }

  std::size_t sent = 0;
  std::vector<actors::client_token> answered;
};

}  // namespace

TEST_CASE("load: a backlog causes no election, keeps the cluster busy, and starves nobody") {
  constexpr actors::client_token k_loader = sim::replica_port::k_operator;
  constexpr actors::client_token k_other = sim::replica_port::k_keeper;
  for (const std::string limit : {"disk_kib_per_s=1000", "link_kib_per_s=1000"}) {
    for (const bool is_forwarded : {false, true}) {
      CAPTURE(limit);
      CAPTURE(is_forwarded);
      loaded_script s(limit);
      sim::node& leader = *s.leader();
      const term_id term = leader.status.term;
      const std::uint64_t begun_ns = s.now_ns();
      for (int i = 0; i < 50; ++i)
        s.submit(leader, k_loader, 100 * k_kib_bytes);
      s.wait_until("waits for an answer", [&] { return !s.answered.empty(); });
      for (int i = 0; i < 5; ++i)
        s.submit(is_forwarded ? s.follower() : leader, k_other, 100 * k_kib_bytes);
      s.wait_until("waits for the answers", [&] { return s.answered.size() == s.sent; });
      CHECK(leader.status.term == term);
      CHECK(std::count(s.answered.begin(), s.answered.begin() + 40, k_other) == 5);
      CHECK(s.now_ns() - begun_ns < 7 * sim::k_ns_per_s);  // virtual time; the bytes need 5.5 s
      s.end();
    }
  }
}

}  // namespace cairn::testing
