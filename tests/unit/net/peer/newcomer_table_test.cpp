#include "net/peer/newcomer_table.hpp"

#include <doctest/doctest.h>

namespace cairn::net {
namespace {

using namespace std::chrono_literals;

/// Node "b" is stored at "b:1". Its process 1 ran first, and process 2 is the newcomer.
struct newcomer_world {
  using verdict = newcomer_table::verdict;

  static peer_hello process(std::uint64_t incarnation, std::uint32_t capabilities = 0,
                            const std::string& data_id = "d") {
    peer_hello x;
    x.node_id = "b";
    x.data_id = data_id;
    x.incarnation = incarnation;
    x.capabilities = capabilities;
    return x;
  }
  verdict judge(std::optional<std::uint64_t> linked = {}) {
    const link_table::link link{0, linked.value_or(0), "d", {}, linked_at};
    return table.judge(asked, "d", linked ? &link : nullptr, now);
  }
  verdict after_probe(std::optional<peer_hello> holder, std::optional<std::uint64_t> linked = {}) {
    REQUIRE(judge(linked) == verdict::probe);
    REQUIRE(judge(linked) == verdict::wait);
    table.found(asked, std::move(holder), now);
    return judge(linked);
  }

  newcomer_table table;
  newcomer_table::question asked{"b", 2, "b:1"};
  std::string linked_at = "b:1";
  newcomer_table::time_point now;
};

TEST_CASE_FIXTURE(newcomer_world, "newcomers: what the stored address holds decides") {
  SUBCASE("nobody") {
    CHECK(after_probe({}) == verdict::admit);
  }
  SUBCASE("the newcomer") {
    CHECK(after_probe(process(2, k_peer_undecided)) == verdict::admit);
  }
  SUBCASE("other data") {
    CHECK(after_probe(process(1, 0, "e")) == verdict::admit);
  }
  SUBCASE("the original") {
    CHECK(after_probe(process(1)) == verdict::copy);
  }
  SUBCASE("the linked original") {
    CHECK(after_probe(process(1), 1) == verdict::copy);
  }
  SUBCASE("a process that stops") {
    CHECK(after_probe(process(1, k_peer_resigned)) == verdict::admit);
  }
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: a link that still answers keeps its place") {
  SUBCASE("nobody") {
    CHECK(after_probe({}, 1) == verdict::linked_else);
  }
  SUBCASE("the newcomer") {
    CHECK(after_probe(process(2), 1) == verdict::linked_else);
  }
  SUBCASE("a third") {
    CHECK(after_probe(process(3, k_peer_resigned), 1) == verdict::linked_else);
  }
  CHECK(judge() == verdict::admit);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: a process that has stopped serving loses its link") {
  CHECK(after_probe(process(1, k_peer_resigned), 1) == verdict::admit);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: the stored address wins against a link elsewhere") {
  linked_at = "b:2";
  SUBCASE("the newcomer is there") {
    CHECK(after_probe(process(2), 1) == verdict::admit);
  }
  SUBCASE("nobody is there") {
    CHECK(after_probe({}, 1) == verdict::linked_else);
  }
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: an undecided process is asked again") {
  CHECK(after_probe(process(1, k_peer_undecided)) == verdict::probe);
  table.found(asked, process(1), now);
  CHECK(judge() == verdict::copy);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: a finding serves one process, one address and 5 s") {
  REQUIRE(after_probe(process(1)) == verdict::copy);
  SUBCASE("the original restarts") {
    asked.incarnation = 3;
  }
  SUBCASE("the member moves") {
    asked.address = "b:2";
  }
  SUBCASE("time passes") {
    now += newcomer_table::k_finding_life + 1ms;
  }
  CHECK(judge() == verdict::probe);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: a lookup that hangs admits nobody") {
  REQUIRE(judge() == verdict::probe);
  now += 1h;
  CHECK(judge() == verdict::wait);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: only the latest linked process needs no probe") {
  table.trust("b", 2);
  CHECK(judge() == verdict::admit);
  CHECK(judge(2) == verdict::admit);
  table.trust("b", 1);
  CHECK(judge() == verdict::probe);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: a node without a stored address is not probed") {
  asked.address.clear();
  CHECK(judge() == verdict::admit);
  CHECK(judge(1) == verdict::linked_else);
}

TEST_CASE_FIXTURE(newcomer_world, "newcomers: the number of probes has a limit") {
  for (asked.incarnation = 0; asked.incarnation < newcomer_table::k_findings_max;
       ++asked.incarnation)
    REQUIRE(judge() == verdict::probe);
  CHECK(judge() == verdict::wait);
}

}  // namespace
}  // namespace cairn::net
