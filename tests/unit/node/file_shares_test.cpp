#include "apps/cairnd/file_shares.hpp"

#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("file shares: with enough descriptors all configured limits apply") {
  apps::node_config config;
  const apps::node_config wanted;
  REQUIRE(apps::fit_to_open_files(config, 1'000'000).ok());
  CHECK(config.http_limits.max_connections == wanted.http_limits.max_connections);
  CHECK(config.http_limits.overflow_connections == wanted.http_limits.overflow_connections);
  CHECK(config.log.open_segments_max == wanted.log.open_segments_max);
}

TEST_CASE("file shares: clients leave the log, other nodes and probes what they need") {
  for (const std::uint64_t files : {192U, 256U, 1024U, 4096U}) {
    CAPTURE(files);
    apps::node_config config;
    REQUIRE(apps::fit_to_open_files(config, files).ok());
    const auto& http = config.http_limits;
    const std::uint64_t clients = http.max_connections + http.overflow_connections;
    CHECK(http.max_connections > 0);
    CHECK(config.log.open_segments_max > 0);
    CHECK(clients + 2 * config.log.open_segments_max + config.history.open_tables_max + 128 <=
          files);
  }
}

TEST_CASE("file shares: a limit that no node can run with is refused by name") {
  apps::node_config config;
  const auto fits = apps::fit_to_open_files(config, 64);
  REQUIRE(fits.code() == errc::unavailable);
  CHECK(testing::mentions(fits.error().detail, {"64"}));
}
