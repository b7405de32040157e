#include "net/peer/endpoint.hpp"
#include "tests/support/raw_peer.hpp"

#include <atomic>
#include <doctest/doctest.h>
#include <unistd.h>

namespace cairn::net {
namespace {

/// Node "n1" of cluster "c1", which has replaced cluster "c0".
struct guarded_world {
  guarded_world() {
    peer_endpoint_config config;
    config.listen_host = "127.0.0.1";
    config.limits.backoff_min = config.limits.backoff_max = std::chrono::milliseconds(10);
    config.self.node_id = "n1";
    config.self.data_id = "d1";
    config.cluster_id = [] { return std::string("c1"); };
    config.on_link = [](const peer_link& made) {
      for (const int descriptor : made.descriptors)
        ::close(descriptor);
    };
    config.guard = {.is_active = [] { return true; },
                    .standing = [this] { return standing.load(); },
                    .progress =
                        [] {
                          return member_progress{1, 10, 20};
                        },
                    .has_removed = [](const peer_hello& hello) { return hello.number == 7; },
                    .replaces = [](const peer_hello& hello) { return hello.cluster_id == "c0"; },
                    .on_disowned = [this](peer_refusal why, const std::string&,
                                          const std::string&) { disowned = why; }};
    auto opened = peer_endpoint::open(std::move(config));
    REQUIRE(opened.ok());
    endpoint = *std::move(opened);
    endpoint->run();
  }

  [[nodiscard]] testing::raw_peer::answer greet(const peer_hello& hello) const {
    return testing::raw_peer(endpoint->port()).greet(hello);
  }
  /// Answers the next dial with `frame`, or the next probe if `probe`.
  void answer(const std::string& frame, bool probe = false) {
    for (;;) {
      auto caller = stored.accept();
      REQUIRE(caller);
      const auto first = caller->receive_frame();
      if (!first || ((decode_hello(first->body)->capabilities & k_peer_probe) != 0) != probe)
        continue;
      REQUIRE(caller->send(frame));
      REQUIRE(caller->closed_within(std::chrono::seconds(20)));
      return;
    }
  }

  std::atomic<peer_standing> standing = peer_standing::member;
  std::atomic<peer_refusal> disowned = peer_refusal::none;
  testing::raw_listener stored;
  std::unique_ptr<peer_endpoint> endpoint;
};

TEST_CASE_FIXTURE(guarded_world, "guard: nodes wait until the members are known") {
  CHECK(greet(testing::right_hello("n2", "c1")).refusal.why == peer_refusal::busy);
  endpoint->members_known().wait();
  CHECK(greet(testing::right_hello("n2", "c1")).welcome);
}

TEST_CASE_FIXTURE(guarded_world, "guard: a probe gets the standing, from any cluster and id") {
  auto hello = testing::right_hello("n1", "c0");
  hello.capabilities |= k_peer_probe;
  for (const auto one :
       {peer_standing::member, peer_standing::undecided, peer_standing::resigned}) {
    standing = one;
    const auto told = greet(hello);
    REQUIRE(told.welcome);
    CHECK(told.welcome->cluster_id == "c1");
    CHECK(standing_of(*told.welcome) == one);
  }
}

TEST_CASE_FIXTURE(guarded_world, "guard: only the replaced cluster hears `replaced`") {
  const auto note = greet(testing::right_hello("n2", "c0")).refusal;
  CHECK(note.why == peer_refusal::replaced);
  CHECK(note.node_id == "n1");
  CHECK(note.cluster_id == "c1");
  CHECK(greet(testing::right_hello("n2", "c9")).refusal.why == peer_refusal::wrong_cluster);
}

TEST_CASE_FIXTURE(guarded_world, "guard: only the member itself at its address makes a copy") {
  auto newcomer = testing::right_hello("n2", "c1");
  newcomer.number = 2;
  newcomer.members_index = 20;
  auto holder = newcomer;
  holder.incarnation += 1;
  bool is_copy = false;
  SUBCASE("the original") {
    is_copy = true;
  }
  SUBCASE("this node has missed a change of the members") {
    newcomer.members_index = 21;
  }
  SUBCASE("another node") {
    holder.node_id = "n3";
  }
  SUBCASE("another cluster") {
    holder.cluster_id = "c9";
  }
  endpoint->connect("n2", stored.address());
  (void)endpoint->members_known();
  REQUIRE(stored.accept());  // both calls have arrived by its next dial
  REQUIRE(greet(newcomer).refusal.why == peer_refusal::busy);
  answer(encode_hello(peer_frame_type::welcome, holder), true);
  CHECK((greet(newcomer).refusal.why == peer_refusal::copy) == is_copy);
}

TEST_CASE_FIXTURE(guarded_world, "guard: a node's own objection to a welcome does not retire it") {
  auto removed = testing::right_hello("n3", "c1");
  removed.number = 7;
  CHECK(greet(removed).refusal.why == peer_refusal::removed);
  endpoint->connect("n2", stored.address());
  auto caller = stored.accept();
  REQUIRE(caller);
  const auto first = caller->receive_frame();
  REQUIRE(first);
  removed.session = decode_hello(first->body)->session;
  REQUIRE(caller->send(encode_hello(peer_frame_type::welcome, removed)));
  REQUIRE(stored.accept());  // its next dial
  CHECK(disowned == peer_refusal::none);
}

TEST_CASE_FIXTURE(guarded_world, "guard: a refusal counts only from a member's stored address") {
  peer_refusal_note note{peer_refusal::copy, "why", "n2", "c1"};
  std::string dialled = "n2";
  auto believed = peer_refusal::none;
  SUBCASE("copy") {
    believed = peer_refusal::copy;
  }
  SUBCASE("removed") {
    note.why = believed = peer_refusal::removed;
  }
  SUBCASE("replaced") {
    note.why = believed = peer_refusal::replaced;
    note.cluster_id = "c2";
  }
  SUBCASE("an address of --join") {
    dialled.clear();
  }
  SUBCASE("another node has the address") {
    note.node_id = "n3";
  }
  SUBCASE("another cluster has the address") {
    note.cluster_id = "c2";
  }
  SUBCASE("replaced by itself") {
    note.why = peer_refusal::replaced;
  }
  endpoint->connect(dialled, stored.address());
  answer(encode_refusal(note));
  CHECK(disowned == believed);
}

}  // namespace
}  // namespace cairn::net
