// Clients that do not read their responses.
#include "tests/unit/net/gateway_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <thread>
#include <vector>

namespace cairn::testing {
namespace {

constexpr int k_small_window_bytes = 4096;

// Records of many sizes, some of which share a frame.
void append_mixed(fake_backend& node) {
  for (int i = 0; i < 6; ++i) {
    std::vector<std::string> values;
    for (int k = 0; k < 1 + i % 3 * 400; ++k)
      values.push_back(fmt::format("\"{}/{}\"", i, k));
    values.push_back("\"" + std::string(i % 2 == 0 ? 700'000 : 70'000, 'x') + "\"");
    node.append_json(values);
  }
}

std::string read_request(std::string_view rest, std::string_view type) {
  return fmt::format("GET {}{} HTTP/1.1\r\nHost: t\r\nAccept: {}\r\n\r\n", k_records, rest, type);
}

raw_client stalled_client(const gateway_fixture& f, const std::string& request) {
  raw_client client(f.server->port(), k_small_window_bytes);
  client.send(request);
  REQUIRE(client.has_input(std::chrono::seconds(10)));
  return client;
}

void await_dropped_reader(const gateway_fixture& f) {
  while (says(f.get("/metrics"), "cairn_http_refused_total{reason=\"not-reading\"} 0"))
    std::this_thread::yield();
}

TEST_CASE("gateway: responses whose text was evicted arrive complete") {
  gateway_fixture roomy;
  gateway_fixture tight({.record_cache_bytes = 1});
  append_mixed(roomy.node);
  append_mixed(tight.node);
  const std::vector<std::string> requests{
      read_request("?limit=10000&max_bytes=16777216", "application/json"),
      read_request("?from=1&limit=500&max_bytes=16777216", "application/json"),
      read_request("?from=1&limit=10000&max_bytes=750000", "application/x-ndjson"),
      read_request("/1", "application/json"), read_request("/1", "application/octet-stream")};
  std::vector<raw_client> clients;
  for (const auto& request : requests)
    clients.push_back(stalled_client(tight, request));
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const std::string body = clients[i].receive().body;
    CHECK(body.size() > 700'000);
    CHECK_MESSAGE((body == roomy.ask(requests[i]).body), requests[i]);
  }
  CHECK(tight.node.read_count() > roomy.node.read_count());
}

TEST_CASE("gateway: a reader that is disconnected for not reading learns where to resume") {
  gateway_fixture f({.write = std::chrono::milliseconds(100)});
  f.node.append_json(std::vector<std::string>(5'000, "\"" + std::string(1'000, 'x') + "\""));
  const auto last_number = [](const std::string& text, std::string_view name) {
    REQUIRE(text.rfind(name) != std::string::npos);
    return std::stoull(text.substr(text.rfind(name) + name.size()));
  };
  SUBCASE("events") {
    raw_client client = stalled_client(f, read_request("", "text/event-stream"));
    await_dropped_reader(f);
    const std::string body = client.receive().body;
    CHECK(body.find("\n\nevent: error\n") != std::string::npos);
    CHECK(last_number(body, "\"offset\":") == last_number(body, "\nid: ") + 1);
  }
  SUBCASE("a page") {
    raw_client client =
        stalled_client(f, read_request("?limit=10000&max_bytes=16777216", "application/json"));
    await_dropped_reader(f);
    const std::string body = client.receive().body;
    CHECK(last_number(body, "\"next_offset\":") == last_number(body, "\"offset\":") + 1);
    CHECK(last_number(body, "\"next_offset\":") < 5'000);
  }
}

TEST_CASE("gateway: when unsent output exceeds its limit, the slowest client is disconnected") {
  gateway_fixture f({.unsent_bytes = 1, .write = std::chrono::hours(1)});
  append_mixed(f.node);
  const auto request = read_request("/1", "application/json");
  raw_client one = stalled_client(f, request);
  raw_client other = stalled_client(f, request);
  await_dropped_reader(f);
  CHECK((one.receive().body.size() > 700'000) != (other.receive().body.size() > 700'000));
}

TEST_CASE("gateway: readers of large records take turns instead of evicting each other") {
  constexpr std::size_t k_readers = 8;
  gateway_fixture f({.record_cache_bytes = 12'000'000});
  std::vector<raw_client> clients;
  for (std::size_t i = 0; i < k_readers; ++i) {
    f.node.append_json({"\"" + std::string(2'000'000, 'x') + "\""});
    clients.push_back(stalled_client(f, read_request(fmt::format("/{}", i), "application/json")));
  }
  std::vector<std::jthread> readers;
  for (raw_client& client : clients)
    readers.emplace_back([&client] { CHECK(client.receive().body.size() > 2'000'000); });
  readers.clear();
  CHECK(f.node.read_count() <= 4 * k_readers);
}

TEST_CASE("gateway: pipelined questions of operators are asked one at a time") {
  gateway_fixture f;
  f.node.answer_questions([](const v1::InspectRequest&) { return std::nullopt; });
  raw_client client = f.connect();
  client.send(get("/v1/recorder") + get("/v1/recorder"));
  REQUIRE(f.node.wait_for_questions(1));
  REQUIRE(f.is_alive());
  CHECK(f.node.questions().size() == 1);
}

}  // namespace
}  // namespace cairn::testing
