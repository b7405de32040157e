#include "apps/cairn/consumers/job.hpp"
#include "net/client/answers.hpp"
#include "net/client/lease_json.hpp"
#include "storage/base/utf8.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <string>

namespace consumers_test {

using namespace cairn;

constexpr std::string_view k_pulled =
    R"({"leases":[{"lease":"L1","later":[{}],"stream":"a/1","stream_id":18446744073709551615,)"
    R"("attempt":2,"expires":"T","records":[{"offset":4,"value":{"n": 1.50e400 } },)"
    R"({"offset":5,"key":"k","value_base64":"AP8="}]},)"
    R"({"records":[{"offset":0,"value":"x"}],"lease":"L2","stream":"a/2"}]})";

bool is_utf8(std::string_view text) {
  while (!text.empty() && utf8_sequence_bytes(text) > 0)
    text.remove_prefix(utf8_sequence_bytes(text));
  return text.empty();
}

TEST_CASE("pull: leases keep the exact values, and unknown members are ignored") {
  const auto leases = net::parse_leases(k_pulled).value_or(std::vector<net::lease>());
  REQUIRE(leases.size() == 2);
  const net::lease& first = leases[0];
  CHECK(first.id == "L1");
  CHECK(first.stream_id == UINT64_MAX);
  CHECK(first.attempt == 2);
  CHECK(first.expires == "T");
  REQUIRE(first.records.size() == 2);
  CHECK(first.records[0].value == R"({"n": 1.50e400 })");
  CHECK(first.records[1].value == std::string("\0\xff", 2));
  CHECK(first.records[1].key == "k");
  CHECK(leases[1].records.at(0).stream == "a/2");
}

TEST_CASE("pull: a response that is cut off or has an incomplete lease is invalid") {
  for (std::size_t size = 0; size + 1 < k_pulled.size(); ++size)
    CHECK_FALSE_MESSAGE(net::parse_leases(k_pulled.substr(0, size)), size);
  for (const char* body :
       {"{}", "[]", R"({"leases":[1]})", R"({"leases":[{"lease":"L","records":[]}]})",
        R"({"leases":[{"records":[{"offset":1}]}]})",
        R"({"leases":[{"lease":"L","records":[{}]}]})"}) {
    CHECK_FALSE_MESSAGE(net::parse_leases(body), body);
  }
  CHECK(net::parse_leases(R"({"leases":[]})"));
}

TEST_CASE("ack: sends only what is set, and an error that the node accepts") {
  CHECK(net::acks_array({{"a"},
                         {"b", net::ack_action::retry, 0, 0, {}, "\xff\"\n"},
                         {"c", net::ack_action::extend, {}, {}, 9},
                         {"d", net::ack_action::dead}}) ==
        R"([{"lease":"a","action":"done"},)"
        R"({"lease":"b","action":"retry","next_offset":0,"delay_ms":0,"error":"?\"\n"},)"
        R"({"lease":"c","action":"extend","lease_ms":9},{"lease":"d","action":"dead"}])");
  CHECK(net::acks_array({{.lease = "a", .error = std::string(100'000, 'x')}}).size() < 600);
}

TEST_CASE("client: the refusals of subscriptions have their own codes") {
  for (const errc code :
       {errc::subscription_not_found, errc::subscription_pushes, errc::lease_lost}) {
    CHECK(net::errc_of(to_string(code)) == code);
  }
  CHECK(net::errc_of(to_string(errc::forbidden)) == errc::internal);
}

TEST_CASE("work: an error keeps the end of the output, in whole characters") {
  CHECK(cli::job_error("exit status 1", " \n") == "exit status 1");
  CHECK(cli::job_error("exit status 1", "\na\nb\n") == "exit status 1: a\nb");
  std::string output;
  for (int i = 0; i < 200; ++i)
    output += "\xf0\x9f\x98\x80";
  for (const std::string end : {"a", "ab", "abc", "abcd"}) {
    const std::string error = cli::job_error("exit status 1", output + end + "\n");
    CHECK(error.starts_with("exit status 1: ..."));
    CHECK(error.ends_with(end));
    CHECK(error.size() <= cli::k_job_error_bytes_max);
    CHECK(is_utf8(error));
  }
}

TEST_CASE("work: a key that no variable can hold is encoded or left out") {
  const auto key_variable = [](std::string key) {
    net::lease lease;
    lease.records.emplace_back().key = std::move(key);
    const auto all = cli::job_environment({"CAIRN_WORK_KEY=old"}, "s", lease);
    const auto found = std::ranges::find_if(
        all, [](const auto& one) { return one.starts_with("CAIRN_WORK_KEY"); });
    return found == all.end() ? "none" : *found;
  };
  CHECK(key_variable("") == "CAIRN_WORK_KEY=");
  CHECK(key_variable(std::string("a\0b", 3)) == "CAIRN_WORK_KEY_BASE64=YQBi");
  CHECK(key_variable(std::string(cli::k_job_key_bytes_max + 1, 'k')) == "none");
}

}  // namespace consumers_test
