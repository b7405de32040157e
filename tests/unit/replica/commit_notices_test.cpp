#include "actors/replica/commit_notices.hpp"

#include <doctest/doctest.h>
#include <random>

namespace cairn::actors {
namespace {

constexpr std::uint64_t k_soon_ns = commit_notices::k_hold_ns / 3;

/// A leader with one follower, which has all entries up to `last`.
struct noticed_follower {
  static constexpr raft::node_id k_node{2};

  /// The commit index that the follower learns from what passes.
  void send(std::vector<raft::message> messages) {
    notices.filter(messages, now_ns);
    for (const raft::message& m : messages) {
      if (const auto* const notice = std::get_if<raft::commit_notice>(&m.body)) {
        ++notices_sent;
        knows = std::max(knows, notice->commit);
      } else {
        const auto& append = std::get<raft::append_request>(m.body);
        knows = std::max(knows, std::min(append.commit, append.prev.index));
      }
    }
  }
  void commit() {
    last = last.next();
    send({{raft::node_id(1), k_node, term_id(1), raft::commit_notice{last}}});
  }
  void append_after(log_index prev) {
    send({{raft::node_id(1), k_node, term_id(1),
           raft::append_request{{prev, term_id(1)}, {}, last}}});
  }
  void run(std::uint32_t appends, std::uint64_t pause_ns) {
    for (std::uint32_t i = 0; i < appends; ++i) {
      commit();
      now_ns += pause_ns;
      append_after(last);
    }
  }

  commit_notices notices;
  std::uint64_t now_ns = 1;
  log_index last;
  log_index knows;
  std::uint32_t notices_sent = 0;
};

TEST_CASE("commit notices: rare appends get theirs at once") {
  noticed_follower f;
  f.run(100, commit_notices::k_hold_ns);
  CHECK(f.notices_sent == 100);
}

TEST_CASE("commit notices: appends that follow closely carry the commit instead") {
  noticed_follower f;
  f.run(100, k_soon_ns);
  CHECK(f.notices_sent == commit_notices::k_needless_min);
  CHECK(f.knows == f.last);
  CHECK_FALSE(f.notices.due_ns());

  f.commit();
  REQUIRE(f.knows < f.last);
  REQUIRE(f.notices.due_ns() == f.now_ns + commit_notices::k_hold_ns);
  SUBCASE("the last notice is sent when it is due, and the next at once") {
    f.now_ns += commit_notices::k_hold_ns;
    f.send({});
    CHECK(f.knows == f.last);
    f.commit();
    CHECK(f.knows == f.last);
  }
  SUBCASE("an append that verifies less does not replace it") {
    f.append_after(log_index(3));
    CHECK(f.notices.due_ns());
  }
  SUBCASE("a follower whose clients wait gets all notices") {
    f.notices.awaited_by(noticed_follower::k_node, f.now_ns);
    f.send({});
    CHECK(f.knows == f.last);
    f.notices_sent = 0;
    f.run(100, k_soon_ns);
    CHECK(f.notices_sent == 100);
  }
}

TEST_CASE("commit notices: a follower always learns of a commit within the holding time") {
  for (std::uint32_t seed = 0; seed < 20; ++seed) {
    std::mt19937_64 random(seed);
    noticed_follower f;
    std::vector<std::uint64_t> committed_ns{0};  // by index
    for (int step = 0; step < 2'000; ++step) {
      const std::uint64_t pause_ns = random() % (random() % 50 == 0 ? 10 * k_soon_ns : k_soon_ns);
      f.now_ns = std::min(f.now_ns + pause_ns, f.notices.due_ns().value_or(UINT64_MAX));
      if (random() % 2 == 0) {
        committed_ns.push_back(f.now_ns);
        f.commit();
      } else {
        f.append_after(random() % 20 == 0 ? log_index(0) : f.last);
      }
      if (f.knows == f.last) continue;
      REQUIRE(f.notices.due_ns());
      REQUIRE(f.now_ns < committed_ns.at(f.knows.next().value()) + commit_notices::k_hold_ns);
    }
    CHECK(f.notices_sent < f.last.value());
  }
}

}  // namespace
}  // namespace cairn::actors
