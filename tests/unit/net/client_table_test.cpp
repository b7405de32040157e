#include "net/loop/client_table.hpp"

#include <doctest/doctest.h>

TEST_CASE("client table: a client that has left is reported once, and then forgotten") {
  cairn::net::client_table table;
  auto& counts = table.connect({"ada", "10.0.0.1", "http"});
  counts.requests += 5;
  --counts.connections;
  const auto report = table.report(std::chrono::seconds(2));
  REQUIRE(report.size() == 1);
  CHECK(report[0].connections == 0);
  CHECK(report[0].requests_per_second == 3);
  CHECK(table.report(std::chrono::seconds(1)).empty());
  CHECK(table.empty());
}

TEST_CASE("client table: beyond the limits, clients are counted together and none is lost") {
  constexpr std::size_t k_most = cairn::net::client_table::k_names_max;
  std::vector<cairn::net::client_activity> all;
  for (int thread = 0; thread < 2; ++thread) {
    cairn::net::client_table table;
    for (std::size_t i = 0; i < 2 * k_most; ++i)
      table.connect({std::to_string(i), "10.0.0.1", "http"}).requests += i == 7 ? 50 : 1;
    const auto report = table.report(std::chrono::seconds(1));
    CHECK(report.size() == k_most + 1);
    all.insert(all.end(), report.begin(), report.end());
  }
  const auto busiest = cairn::net::busiest_clients(all, 1);
  REQUIRE(busiest.size() == 2);
  CHECK(busiest[0].name.subject == "7");
  CHECK(busiest[0].requests_per_second == 100);
  CHECK(busiest[1].name.protocol.empty());
  CHECK(busiest[1].connections == 4 * k_most - 2);
}
