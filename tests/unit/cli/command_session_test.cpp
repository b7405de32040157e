#include "apps/session/session.hpp"
#include "tests/unit/cli/fake_node.hpp"

#include <doctest/doctest.h>

namespace cairn::cli::session_tests {
namespace {

/// Answers with `bodies` in turn, and notes the requests.
struct scripted_sender {
  std::vector<std::string> bodies;
  std::vector<std::string> requests{};

  cluster_api api() {
    return cluster_api([this](std::string_view method, const std::string& target,
                              std::string_view body) -> result<std::string> {
      requests.push_back(fmt::format("{} {}{}", method, target, body));
      return bodies.at(requests.size() - 1);
    });
  }
};

cluster_api answering(const std::string& body) {
  return cluster_api([body](std::string_view, const std::string&, std::string_view) {
    return result<std::string>(body);
  });
}

int exit_code_at(const std::string& servers,
                 const std::function<status(command_session&)>& command) {
  command_session session;
  session.options.servers = servers;
  session.callback([&] { return command(session); })();
  return session.code();
}

TEST_CASE("cluster api: a missing field is an error, and not zero or an empty list") {
  const std::vector<errc> codes{
      answering("<html>").quotas().code(),
      answering("{}").quotas().code(),
      answering(R"({"quotas":[{"prefix":"a/","bytes":1}]})").quotas().code(),
      answering(R"({"rules":[]})").rules().code(),
      answering(R"({"members":[]})").members().code(),
      answering(R"({"settings":{"retention_bytes":{}}})").settings().code(),
      answering(R"({"nodes":[{"node":"n1","disk_bytes":9}]})").disks().code()};
  CHECK(std::ranges::count(codes, errc::corruption) == std::ssize(codes));
}

TEST_CASE("cluster api: what an older or a silent node cannot report is no error") {
  const auto first_release = answering(R"({"node":"n1","members":[{"id":"n1"}]})").members();
  CHECK(first_release->cluster_version.value_or(0) == 1);
  const cluster_api older = answering(R"({"settings":{"retention_ms":{"value":5}}})");
  CHECK(older.setting("retention_ms").value_or(0) == 5);
  CHECK_FALSE(older.setting("undo_ms").has_value());
  const auto unmeasured =
      answering(R"({"quotas":[{"prefix":"","bytes_max":7,"bytes":null}]})").quotas();
  CHECK_FALSE(unmeasured->quotas.at(0).bytes.has_value());
  const auto disks = answering(R"({"nodes":[{"node":"n1","error":{}},)"
                               R"({"node":"n2","disk_bytes":9,"disk_free_bytes":4}]})")
                         .disks();
  REQUIRE(disks->size() == 1);
  CHECK(disks->front().free_bytes == 4);
}

TEST_CASE("cluster api: pages continue after a name or a number, until the handler stops") {
  scripted_sender node{
      {R"({"rows":[{}],"next":"a/b"})", R"({"rows":[],"next":7})", R"({"rows":[{},{}],"next":9})"}};
  int count = 0;
  const status listed =
      node.api().for_each("/x?n=1", "rows", [&](const auto&) { return ++count < 2; });
  CHECK(listed.ok());
  CHECK(count == 2);
  REQUIRE(node.requests.size() == 3);
  CHECK(node.requests[1] == "GET /x?n=1&after=a%2Fb");
  CHECK(node.requests[2] == "GET /x?n=1&after=7");
}

TEST_CASE("cluster api: a change without a value sends null") {
  scripted_sender node{std::vector<std::string>(2, "{}")};
  CHECK(node.api().set_setting("undo_ms", std::nullopt).ok());
  CHECK(node.api().set_quota("a/", 0).ok());
  CHECK(node.requests.at(0) == R"(PATCH /v1/settings{"undo_ms":null})");
  CHECK(node.requests.at(1) == R"(PATCH /v1/quotas{"prefix":"a/","bytes_max":0})");
}

TEST_CASE("command session: the exit code says how far a request got") {
  const auto change = [](command_session& session) {
    const auto answer = session.api().send("DELETE", "/v1/cluster/members/n2");
    return answer ? status() : answer.error();
  };
  cairn::testing::fake_node node;
  CHECK(exit_code_at(node.url(), change) == exit_ok);
  node.set_change_answer(409, R"({"outcome":"rejected"})");
  CHECK(exit_code_at(node.url(), change) == exit_failed);
  node.set_change_answer(504, R"({"outcome":"unknown"})");
  CHECK(exit_code_at(node.url(), change) == exit_unknown);
  CHECK(exit_code_at("127.0.0.1:port", change) == exit_usage);
}

TEST_CASE("command session: only the first failure sets the exit code") {
  const auto fails_twice = [](command_session& session) -> status {
    return session.usage(session.fail("no answer", exit_unknown).detail);
  };
  CHECK(exit_code_at("", fails_twice) == exit_unknown);
}

}  // namespace
}  // namespace cairn::cli::session_tests
