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
      last_offsets[client] = got.offset;
    };
    REQUIRE(to.port->submit(client, item, note).ok());
    to.driver->drive_soon();
  }

  std::size_t sent = 0;
  std::vector<actors::client_token> answered;
  std::map<actors::client_token, record_offset> last_offsets;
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

TEST_CASE("load: a backlog moves to a new leader whole, and clients take turns there") {
  constexpr actors::client_token k_loader = sim::replica_port::k_operator;
  constexpr actors::client_token k_other = sim::replica_port::k_keeper;
  loaded_script s("disk_kib_per_s=1000");
  sim::node& next = s.follower();
  for (int i = 0; i < 70; ++i)
    s.submit(next, k_loader, 100 * k_kib_bytes);
  s.wait_until("waits until the backlog is old", [&] { return s.answered.size() >= 25; });
  s.leader()->transfer_leadership(next.id);
  s.wait_until("waits for a transfer", [&] { return next.leads() && s.answered.size() >= 35; });
  REQUIRE(next.replica->waiting_count() >= 10);
  // It can overtake only what has not been proposed yet.
  const std::size_t proposed = s.sent - next.replica->waiting_count();
  s.submit(next, k_other, 100 * k_kib_bytes);
  s.wait_until("waits for the answers", [&] { return s.answered.size() == s.sent; });
  CHECK(s.last_offsets.at(k_other).value() <= proposed + 1);
  s.end();
}

}  // namespace cairn::testing
