// Requests as common clients write them, and as the RFCs allow.
#include "tests/unit/net/gateway_fixture.hpp"

#include <doctest/doctest.h>
#include <vector>

namespace cairn::testing::clients_test {

constexpr std::string_view k_json = "application/json";

// The heads were recorded from OpenJDK 8u472 and 11.0.30, except for the path and the port.
TEST_CASE("gateway: Java 8's HttpURLConnection appends and reads") {
  gateway_fixture f;
  const std::string rest = fmt::format(
      "{} HTTP/1.1\r\nUser-Agent: Java/1.8.0_472\r\nHost: 127.0.0.1:8080\r\n"
      "Accept: text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2\r\nConnection: keep-alive\r\n",
      k_records);
  raw_client client = f.connect();
  CHECK(client
            .ask("POST " + rest +
                 "Content-type: application/x-www-form-urlencoded\r\n"
                 "Content-Length: 7\r\n\r\n{\"a\":1}")
            .status == 201);
  const auto page = client.ask("GET " + rest + "\r\n");
  CHECK(page.header("content-type") == k_json);
  CHECK(says(page, "\"value\":{\"a\":1}"));
}

TEST_CASE("gateway: Java 11's HttpClient appends and reads") {
  gateway_fixture f;
  const auto head = [](std::string_view method, std::string_view length, std::string_view coding) {
    return fmt::format(
        "{} {} HTTP/1.1\r\nConnection: Upgrade, HTTP2-Settings\r\n{}Host: 127.0.0.1:8080\r\n"
        "HTTP2-Settings: AAEAAEAAAAIAAAAAAAMAAAAAAAQBAAAAAAUAAEAAAAYABgAA\r\n{}Upgrade: h2c\r\n"
        "User-Agent: Java-http-client/11.0.30-internal\r\n\r\n",
        method, k_records, length, coding);
  };
  raw_client client = f.connect();
  CHECK(client.ask(head("POST", "Content-Length: 7\r\n", "") + "{\"a\":1}").status == 201);
  CHECK(client.ask(head("POST", "", "Transfer-encoding: chunked\r\n") + "4\r\ntext\r\n0\r\n\r\n")
            .status == 201);
  const auto page = client.ask(head("GET", "Content-Length: 0\r\n", ""));
  CHECK(says(page, "\"value\":{\"a\":1}"));
  CHECK(says(page, "\"value\":\"text\""));
}

TEST_CASE("gateway: headers with one meaning are taken in any spelling") {
  gateway_fixture f;
  raw_client client = f.connect();
  std::string many;
  for (int i = 0; i < 400; ++i)
    many += fmt::format("X-{}: 1\r\n", i);
  for (const std::string& lines : std::vector<std::string>{
           "content-type:application/json\t\r\n", "Expect:\r\n",
           "EXPECT: 100-Continue, \r\nExpect: 100-continue\r\n", "Accept:\r\nAccept: ,\r\n",
           "Connection: ,Keep-Alive, TE,\r\nTE: trailers, deflate;q=0.5\r\n", "Connection:\r\n",
           "Accept-Encoding: br, identity;q=0.5\r\nAccept-Charset: utf-8\r\n",
           "traceparent: a\r\ntraceparent: b\r\n", "idempotency-key:  \"k\" \r\n",
           "User-Agent: caf\xe9\r\n", "If-Modified-Since: Sat, 01 Jan 2000 00:00:00 GMT\r\n",
           "Authorization: Bearer " + std::string(11'000, 'a') + "\r\n",
           "Cookie: " + std::string(32'000, 'a') + "\r\n", many}) {
    const auto made = client.post(k_records, k_json, "1", lines);
    CHECK_MESSAGE(made.status == 201, lines.substr(0, 80), made.body);
  }
  CHECK(f.post(k_records, k_json, "1", "Content-Type: text/plain\r\n").status == 400);
  CHECK(f.ask(fmt::format("POST http://t{} HTTP/1.0\r\nContent-Length: 1\r\n\r\n1", k_records))
            .status == 201);
}

TEST_CASE("gateway: no chunks are no body") {
  gateway_fixture f;
  const std::string head = get(k_records, "Transfer-Encoding: chunked\r\n");
  CHECK(f.ask(head + "0\r\n\r\n").status == 200);
  CHECK(f.ask(head + "1\r\nx\r\n0\r\n\r\n").status == 400);
}

TEST_CASE("gateway: an append refuses a condition that it would ignore, and a read ignores it") {
  gateway_fixture f;
  for (const std::string_view line : {"If-Match: \"0\"\r\n", "if-none-match: *\r\n",
                                      "If-Unmodified-Since: Sat, 01 Jan 2000 00:00:00 GMT\r\n"}) {
    for (const std::string_view target :
         {"/v1/streams/default/records", "/v1/append", "/", "/v1/stream/default"}) {
      const auto refused = f.post(target, k_json, "1", line);
      CHECK(refused.status == 400);
      CHECK(says(refused, "Cairn-Expected-Offset"));
      CHECK(says(refused, "\"outcome\":\"rejected\""));
    }
    CHECK(f.get(k_records, line).status == 200);
  }
  CHECK(f.node.append_count() == 0);
}

TEST_CASE("gateway: JSON Lines are served under the name that the client asks for") {
  gateway_fixture f;
  f.node.append_json({"1", "2"});
  const std::string all = fmt::format("{}?limit=all", k_records);
  const std::string expected = f.get(all, "Accept: application/x-ndjson\r\n").body;
  for (const std::string name : {"application/jsonl", "application/ndjson", "application/jsonlines",
                                 "application/x-jsonlines", "application/json-lines"}) {
    const auto page = f.get(all, "Accept: " + name + "\r\n");
    CHECK(page.header("content-type") == name);
    CHECK(page.body == expected);
  }
  CHECK(says(f.get(fmt::format("{}?limit=0", k_records)), "or all, which gives"));
}

TEST_CASE("gateway: split lifts the limit of one record from the body, and is checked") {
  gateway_fixture f;
  f.node.set_max_record_bytes(10);
  const auto target = [](std::string_view how) {
    return fmt::format("{}?split={}", k_records, how);
  };
  CHECK(says(f.post(target("lines"), "text/plain", std::string(200, '\n')), "\"count\":200,"));
  CHECK(says(f.post(target("array"), k_json, "[1,2]"), "\"count\":2,"));
  for (const raw_response& refused :
       {f.post(target("words"), k_json, "1"), f.post(target("array"), "application/jsonl", "[1]"),
        f.post(target("lines"), "application/vnd.cairn.records+json", "{}")}) {
    CHECK(refused.status == 400);
    CHECK(says(refused, "'split'"));
  }
  CHECK(f.post(target("array"), k_json, "[1]", "Cairn-Key: k\r\n").status == 400);
  CHECK(f.node.append_count() == 2);
}

TEST_CASE("gateway: a link starts with the prefix of a proxy, if that is a plain path") {
  gateway_fixture f;
  f.node.append_json({"1", "2"});
  const auto link_below = [&](const std::string& prefix) {
    return f.get(fmt::format("{}?limit=1", k_records), "X-Forwarded-Prefix: " + prefix + "\r\n")
        .header("link");
  };
  CHECK(link_below("/a/cairn").starts_with("</a/cairn/v1/streams/default/records?from=1"));
  CHECK(link_below("/cairn/").starts_with("</cairn/v1/streams/"));
  for (const char* const other : {"", "/", "//host", "http://host", "/a>;x", "/..", "/\\host"})
    CHECK_MESSAGE(link_below(other).starts_with("</v1/streams/"), other);
}

}  // namespace cairn::testing::clients_test
