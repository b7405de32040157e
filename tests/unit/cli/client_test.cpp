#include "net/client/answers.hpp"
#include "net/client/log_client.hpp"
#include "tests/support/mentions.hpp"
#include "tests/unit/cli/fake_node.hpp"

#include <boost/asio/ip/tcp.hpp>
#include <doctest/doctest.h>
#include <random>
#include <string>
#include <vector>

using namespace cairn;
using namespace cairn::net;
using cairn::testing::append_fault;
using cairn::testing::fake_node;

namespace {

client_options options_for(const std::string& servers) {
  return {.servers = servers, .retry_for = {}, .first_pause = {}};
}

std::unique_ptr<log_client> client_of(const std::string& servers) {
  return *log_client::open(options_for(servers));
}

bool take_any(const stored_record&) {
  return true;
}

struct fake_cluster {
  fake_node n0, n1{n0}, n2{n0};
  std::array<fake_node*, 3> nodes{&n0, &n1, &n2};

  void elect(int leader, std::uint64_t term) {
    std::string members = "7";  // what is not a member is ignored
    for (std::size_t i = 0; i < nodes.size(); ++i)
      members += fmt::format(R"(,{{"id":"n{}","state":"alive","http":"{}"}})", i, nodes[i]->url());
    for (std::size_t i = 0; i < nodes.size(); ++i) {
      nodes[i]->set_cluster(
          fmt::format(R"({{"node":"n{}","leader":"n{}","members":[{}]}})", i, leader, members));
      nodes[i]->set_term(term);
    }
  }
};

// A port where nobody listens.
std::uint16_t dead_port() {
  boost::asio::io_context io;
  boost::asio::ip::tcp::acceptor acceptor(io, {boost::asio::ip::address_v4::loopback(), 0});
  return acceptor.local_endpoint().port();
}

append_call call_for(std::string_view body) {
  append_call call;
  call.content_type = "application/x-ndjson";
  call.body = body;
  return call;
}

}  // namespace

TEST_CASE("servers: a list of URLs, with or without scheme and port") {
  const auto servers =
      parse_servers("http://a.example:81,b,http://[::1]:9/,127.0.0.1:65535").value();
  REQUIRE(servers.size() == 4);
  CHECK(servers[0] == server_address{"a.example", 81});
  CHECK(servers[1] == server_address{"b", 8080});
  CHECK(servers[2] == server_address{"::1", 9});
  CHECK(servers[2].authority() == "[::1]:9");
  CHECK(servers[3].authority() == "127.0.0.1:65535");
  CHECK(parse_servers("https://a")->front().tls);
  CHECK(parse_servers("a", true)->front().tls);
  CHECK_FALSE(parse_servers("http://a", true)->front().tls);
  for (const std::string_view bad : {"", "http://", "a,,b", "a:0", "a:65536", "a:x",
                                     "a:", "ftp://a", "a/b", "[::1", "[::1]x", "a b", "user@a"}) {
    CHECK_MESSAGE(parse_servers(bad).code() == errc::invalid_argument, bad);
  }
}

TEST_CASE("client: a header too large to be written is a refusal, not a lost connection") {
  fake_node node;
  const std::string key(70'000, 'k');
  auto call = call_for("1\n");
  call.idempotency_key = key;
  const auto client = client_of(node.url());
  const auto refused = client->append(call);
  REQUIRE_FALSE(refused.ok());
  CHECK(testing::mentions(refused.error().detail, {"431", "headers-too-large"}));
  CHECK(client->append(call_for("1\n")).ok());
}

TEST_CASE("client: an append that retries conflicts learns where its key is stored") {
  fake_node node;
  const auto client = client_of(node.url());
  auto call = call_for("1\n");
  call.idempotency_key = "k";
  call.retry_conflicts = true;
  for (const bool atomic : {false, true}) {
    node.add_fault(testing::append_fault::key_stored_at_7);
    if (atomic) {
      CHECK(client->append_many({{"s", {}, 0}}, "k", true).code() == errc::key_reused);
    } else {
      CHECK(client->append(call).code() == errc::key_reused);
    }
    CHECK(client->failure().refused.value_or(server_problem{}).stored_offset == 7U);
  }
}

TEST_CASE("client: from one address, appends find the leader and follow an election") {
  fake_cluster cluster;
  cluster.elect(1, 1);
  const auto client = client_of(cluster.n0.url());
  for (int i = 0; i < 6; ++i) {
    if (i == 3) cluster.elect(2, 2);
    CHECK(client->append(call_for("1\n")).ok());
  }
  CHECK(cluster.n0.append_count() == 0);
  CHECK(cluster.n1.append_count() == 4);  // the receipt of the last one had the new term
  CHECK(cluster.n2.append_count() == 2);
  CHECK(cluster.n1.connection_count() == 1);
}

TEST_CASE("client: reads go to the followers in turn") {
  fake_cluster cluster;
  cluster.elect(0, 1);
  const auto client = client_of(cluster.n0.url());
  std::map<std::string, int> reads;
  for (int i = 0; i < 6; ++i) {
    CHECK(client->read({}, take_any).ok());
    ++reads["http://" + client->latest_server()];
  }
  CHECK(reads == std::map<std::string, int>{{cluster.n1.url(), 3}, {cluster.n2.url(), 3}});
}

TEST_CASE("client: works when the leader is unreachable, and forgets removed members") {
  fake_node node;
  node.set_cluster(
      fmt::format(R"({{"node":"a","leader":"b","members":[{{"id":"a"}},)"
                  R"({{"id":"b","http":"127.0.0.1:{}"}},{{"id":"c","http":"0.0.0.0:8080"}}]}})",
                  dead_port()));
  const auto client = client_of(node.url());
  CHECK(*client->learn_servers() == 2);
  CHECK(client->append(call_for("1\n")).ok());
  node.set_cluster(R"({"node":"a","members":[{"id":"a"}]})");
  CHECK(*client->learn_servers() == 1);
}

TEST_CASE("client: any sequence of faults at three nodes of one cluster does no harm") {
  fake_cluster cluster;
  cluster.elect(1, 1);
  std::mt19937 random(1);
  for (std::size_t i = 0; i < 300; ++i)
    cluster.nodes[i % 3]->add_fault(
        static_cast<append_fault>(random() % static_cast<unsigned>(append_fault::too_large)));
  const auto client = client_of(cluster.n0.url());
  std::vector<std::string> sent;
  for (int i = 0; i < 100; ++i) {
    const auto stored = client->append(call_for(sent.emplace_back(std::to_string(i))));
    REQUIRE(stored.ok());
    CHECK(cluster.n0.values().at(stored->offset) == sent.back());
  }
  auto values = cluster.n0.values();
  std::erase(values, "\"somebody else's\"");
  CHECK(values == sent);
}

TEST_CASE("client: a forgotten producer starts again, unless an attempt is in doubt") {
  fake_node node;
  auto options = options_for(node.url());
  options.on_retry = [&](const error&) {
    node.recreate_stream();
    return true;
  };
  const auto client = *log_client::open(options);
  CHECK(client->append(call_for("1")).ok());
  node.recreate_stream();
  CHECK(client->append(call_for("2")).ok());
  node.add_fault(append_fault::drop_after);
  CHECK(client->append(call_for("3")).code() == errc::sequence_gap);
  CHECK(client->failure().outcome_unknown);
  CHECK(node.values() == std::vector<std::string>{"1", "2", "3"});
}

TEST_CASE("client: a problem document becomes an error with its facts") {
  fake_node node;
  const auto client = client_of(node.url());
  read_call call;
  call.from.offset = 5;
  const auto page = client->read(call, take_any);
  REQUIRE_FALSE(page.ok());
  CHECK(page.code() == errc::offset_not_written);
  CHECK(page.error().detail ==
        "as told (HTTP 404, offset-not-written, lowest offset 0, next offset 0)");
  REQUIRE(client->failure().refused.has_value());
  CHECK(client->failure().refused->next_offset == 0U);
  CHECK(client->describe("nope").code() == errc::not_found);
}

TEST_CASE("client: reports the outcome of a failed write") {
  fake_node node;
  const auto client = client_of(node.url());
  node.add_fault(append_fault::busy);
  CHECK(client->append(call_for("1\n")).code() == errc::overloaded);
  CHECK_FALSE(client->failure().outcome_unknown);
  CHECK(client->failure().refused->retry_after_ms == 1);
  // A refusal says nothing about the attempt before it.
  node.add_fault(append_fault::drop_after);
  node.add_fault(append_fault::busy);
  CHECK(client->append(call_for("1\n")).code() == errc::overloaded);
  CHECK(client->failure().outcome_unknown);
  CHECK(client->append(call_for("2\n")).value().offset == 1);
}

TEST_CASE("client: tries one server after the other, and names all when none answers") {
  fake_node node;
  const auto dead = std::to_string(dead_port());
  const auto client = client_of("127.0.0.1:" + dead + "," + node.url());
  CHECK(client->describe("default").ok());
  const auto nobody = client_of("127.0.0.1:" + dead + ",localhost:" + dead);
  const auto failed = nobody->describe("default");
  REQUIRE_FALSE(failed.ok());
  CHECK(nobody->failure().phase == client_phase::unreachable);
  CHECK_FALSE(nobody->failure().outcome_unknown);
  CHECK(failed.error().detail.find("127.0.0.1:" + dead) != std::string::npos);
  CHECK(failed.error().detail.find("localhost:" + dead) != std::string::npos);
}

TEST_CASE("client: goes to the next server if the first dies during the first request") {
  fake_node node;
  boost::asio::io_context io;
  boost::asio::ip::tcp::acceptor dying(io, {boost::asio::ip::address_v4::loopback(), 0});
  const std::jthread closer([&dying] {
    char first = 0;
    dying.accept().read_some(boost::asio::buffer(&first, 1));
  });
  const auto client =
      client_of(fmt::format("127.0.0.1:{},{}", dying.local_endpoint().port(), node.url()));
  CHECK(client->learn_servers().ok());
  CHECK(node.connection_count() == 1);
}

TEST_CASE("client: an answer that refuses a body early is read, not lost") {
  fake_node node;
  const auto client = client_of(node.url());
  node.add_fault(append_fault::too_large);
  CHECK(client->append(call_for("1\n")).code() == errc::too_large);
  CHECK(client->append(call_for("1\n")).ok());
  CHECK(node.connection_count() == 2);
}

TEST_CASE("client: an answer over the limit is refused") {
  fake_node node;
  for (int i = 0; i < 100; ++i)
    node.add_value("\"" + std::string(1000, 'x') + "\"");
  auto options = options_for(node.url());
  options.max_answer_bytes = 10'000;
  const auto client = *log_client::open(options);
  CHECK(client->get("/v1/streams/default/records").code() == errc::corruption);
  CHECK(client->failure().phase == client_phase::garbled);
  // In a read only each record is limited.
  CHECK(client->read({}, take_any)->count == 100);
}

TEST_CASE("client: follows a stream over broken connections, but not into another of its name") {
  fake_node node;
  for (int i = 0; i < 9; ++i)
    node.add_value(std::to_string(i));
  node.end_streams_after(2);
  const auto client = *log_client::open({.servers = node.url(), .first_pause = {}});
  std::string seen;
  CHECK(
      client
          ->follow("default", {1}, [&](const auto& one) { return (seen += one.value).size() < 5; })
          .ok());
  CHECK(seen == "12345");
  const auto ended = client->follow("default", {}, [&](const auto& one) {
    node.recreate_stream();
    return one.offset < 2;
  });
  CHECK(ended.code() == errc::offset_trimmed);
}

TEST_CASE("client: the cancel flag ends the call") {
  std::atomic<bool> stop{true};
  boost::asio::io_context io;
  // Accepts, and never answers.
  boost::asio::ip::tcp::acceptor silent(io, {boost::asio::ip::address_v4::loopback(), 0});
  auto options = options_for("127.0.0.1:" + std::to_string(silent.local_endpoint().port()));
  options.interrupted = &stop;
  const auto client = *log_client::open(options);
  CHECK_FALSE(client->describe("default").ok());
  CHECK(client->failure().phase == client_phase::interrupted);
}

TEST_CASE("client: silence ends with the timeout") {
  boost::asio::io_context io;
  boost::asio::ip::tcp::acceptor silent(io, {boost::asio::ip::address_v4::loopback(), 0});
  auto options = options_for("127.0.0.1:" + std::to_string(silent.local_endpoint().port()));
  options.request_timeout = std::chrono::milliseconds(50);
  const auto client = *log_client::open(options);
  const auto failed = client->append(call_for("1\n"));
  CHECK(client->failure().phase == client_phase::lost);
  CHECK(testing::mentions(failed.error().detail, {"50 ms"}));
}

TEST_CASE("problem: an answer without one is described, and the write's outcome is unknown") {
  http_answer answer;
  answer.status = 502;
  answer.body = "<html>bad gateway</html>";
  const auto found = to_problem(answer);
  CHECK(found.outcome_unknown);
  CHECK(testing::mentions(found.sentence(), {"<html>bad gateway</html>", "502"}));
  answer.status = 400;
  CHECK_FALSE(to_problem(answer).outcome_unknown);
  CHECK(errc_of("offset-trimmed") == errc::offset_trimmed);
  CHECK(errc_of("no such code") == errc::internal);
}
