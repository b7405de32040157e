#include "net/outbound/url.hpp"
#include "net/trace/exporter.hpp"
#include "net/trace/otlp_answer.hpp"

#include <doctest/doctest.h>
#include <future>
#include <map>
#include <netinet/in.h>
#include <random>
#include <sys/socket.h>
#include <unistd.h>

namespace cairn::net {
namespace {

using namespace std::literals;
using outbound::field_list;

/// The names are without their common prefix.
otlp_settings settings_of(std::map<std::string, std::string> variables) {
  return read_otlp_settings([&](const std::string& name) {
    return variables[name.substr("OTEL_EXPORTER_OTLP_"sv.size())];
  });
}

std::pair<std::uint64_t, std::string> said(int status, const char* type, std::string body) {
  const auto read = read_otlp_answer({status, {{"content-type", type}}, std::move(body)});
  return {read.rejected_spans, read.message};
}

TEST_CASE("otlp settings: headers are read as people write them") {
  const std::pair<std::string, field_list> cases[] = {
      {"a=1,b=2", {{"a", "1"}, {"b", "2"}}},
      {" a = 1 ,\t, b=2,\r\n", {{"a", "1"}, {"b", "2"}}},
      {"Authorization=Basic%20YTpi+/==", {{"Authorization", "Basic YTpi+/=="}}},
      {"Authorization=Bearer a.b", {{"Authorization", "Bearer a.b"}}},
      {"a=%2c%2C%3D%2541;b=c", {{"a", ",,=%41;b=c"}}},
      {"a=%41 100%", {{"a", "%41 100%"}}},
      {"a=caf%C3%A9,b=", {{"a", "café"}, {"b", ""}}},
      {"key=old,KEY=new", {{"KEY", "new"}}},
  };
  for (const auto& one : cases) {
    CAPTURE(one.first);
    const auto settings = settings_of({{"HEADERS", one.first}});
    CHECK(settings.headers == one.second);
    CHECK(settings.warnings.empty());
  }
}

TEST_CASE("otlp settings: any printable value survives its encoding") {
  std::minstd_rand random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): repeatable
  for (int round = 0; round < 500; ++round) {
    std::string value(random() % 20, ' ');
    for (char& c : value)
      c = static_cast<char>(' ' + random() % 95);
    CHECK(settings_of({{"HEADERS", "a=" + outbound::percent_encoded(value) + ",b=1"}}).headers ==
          field_list{{"a", value}, {"b", "1"}});
  }
}

TEST_CASE("otlp settings: a bad header is skipped, and its warning has no secret") {
  for (const std::string bad : {"SECRET", "=SECRET", "Authorization: Basic SECRET==",
                                "a=SECRET%0D%0Ab: c", "a=SECRET%00", "content-length=SECRET"}) {
    CAPTURE(bad);
    const auto settings = settings_of({{"HEADERS", "x=1," + bad + ",y=2"}});
    CHECK(settings.headers == field_list{{"x", "1"}, {"y", "2"}});
    REQUIRE(settings.warnings.size() == 1);
    CHECK(settings.warnings[0].find("entry 2 of OTEL_EXPORTER_OTLP_HEADERS") != std::string::npos);
    CHECK(settings.warnings[0].find("SECRET") == std::string::npos);
  }
  std::string many;
  for (std::size_t i = 0; i <= k_otlp_headers_max; ++i)
    many += fmt::format("h{}=1,", i);
  CHECK(settings_of({{"HEADERS", many}}).headers.size() == k_otlp_headers_max);
  CHECK(settings_of({{"HEADERS", many}}).warnings.size() == 1);
}

TEST_CASE("otlp settings: a variable for traces replaces the general one, unless it is unusable") {
  const auto settings = settings_of({{"HEADERS", "a=1"},
                                     {"TRACES_HEADERS", "b=2"},
                                     {"CERTIFICATE", "ca.crt"},
                                     {"TRACES_CERTIFICATE", ""},
                                     {"TIMEOUT", "250"},
                                     {"TRACES_TIMEOUT", "5s"},
                                     {"COMPRESSION", "GZip"},
                                     {"TRACES_COMPRESSION", "snappy"}});
  CHECK(settings.headers == field_list{{"b", "2"}});
  CHECK(settings.ca_file == "ca.crt");
  CHECK(settings.timeout.count() == 250);
  CHECK(settings.gzip);
  CHECK(settings.warnings.size() == 2);
  CHECK_FALSE(settings_of({{"COMPRESSION", "gzip"}, {"TRACES_COMPRESSION", "none"}}).gzip);
  CHECK(settings_of({{"TIMEOUT", "0"}}).timeout.count() == 0);
  for (const char* bad : {"-1", "2147483648", "1.5"})
    CHECK(settings_of({{"TIMEOUT", bad}}).timeout.count() == 10'000);
}

TEST_CASE("otlp answer: a partial success is read in each spelling") {
  const std::pair<std::uint64_t, std::string> three{3, "old"};
  for (const char* body : {R"({"partialSuccess":{"rejectedSpans":"3","errorMessage":"old"}})",
                           R"({"new":1,"partialSuccess":{"errorMessage":"old","rejectedSpans":3}})",
                           R"({"partialSuccess":{"rejectedSpans":3.0,"errorMessage":"\u006fld"}})",
                           R"({"partial_success":{"rejected_spans":3,"error_message":"old"}})"}) {
    CAPTURE(body);
    CHECK(said(200, "application/json; charset=utf-8", body) == three);
  }
  CHECK(said(200, "Application/X-Protobuf", "\x0a\x09\x08\x03\x18\x01\x12\x03old") == three);
}

TEST_CASE("otlp answer: other bodies of a success reject nothing") {
  const std::pair<std::uint64_t, std::string> nothing;
  for (const char* body :
       {"", "OK", "{}", "[]", "null", R"({"partialSuccess":{}})", R"({"partialSuccess":null})",
        R"({"partialSuccess":{"rejectedSpans":"0","errorMessage":""}})",
        R"({"partialSuccess":{"rejectedSpans":-1,"errorMessage":7}})"}) {
    CAPTURE(body);
    CHECK(said(200, "application/json", body) == nothing);
  }
  for (const auto& body :
       {""s, "\x0a\x00"s, "\x0a\x09\x08"s, "\x0a\x0b\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"s})
    CHECK(said(200, "application/x-protobuf", body) == nothing);
}

TEST_CASE("otlp answer: a failure has its message") {
  CHECK(said(400, "application/json", R"({"code":3,"message":"why"})").second == "why");
  CHECK(said(400, "application/x-protobuf", "\x08\x03\x12\x03why").second == "why");
  CHECK(said(401, "text/plain; charset=utf-8", "why\n").second == "why");
  CHECK(said(401, "application/json", R"({"error":"why"})").second == R"({"error":"why"})");
  CHECK(said(502, "text/html", "<html>").second.empty());
}

TEST_CASE("otlp endpoint: only a URL without a path gets the default one") {
  CHECK(parse_trace_endpoint("http://c:4318")->url == "http://c:4318/v1/traces");
  CHECK(parse_trace_endpoint("https://[::1]/")->url == "https://[::1]/v1/traces");
  CHECK(parse_trace_endpoint("http://c/otlp/in?a=b@c")->url == "http://c/otlp/in?a=b@c");
  const auto refused = parse_trace_endpoint("https://user:SECRET@c");
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().detail.find("SECRET") == std::string::npos);
}

TEST_CASE("otlp exporter: a batch is given up when the collector stays away") {
  // A port that is bound, but does not listen, refuses connections.
  const int port = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  // NOLINTNEXTLINE(clang-analyzer-unix.StdCLibraryFunctions): without a socket, this check fails
  REQUIRE(::bind(port, reinterpret_cast<sockaddr*>(&address), size) == 0);
  REQUIRE(::getsockname(port, reinterpret_cast<sockaddr*>(&address), &size) == 0);

  otlp_settings settings;
  settings.retry_time = 200ms;
  std::promise<batch_result> reported;
  trace_exporter exporter({fmt::format("http://127.0.0.1:{}/", ntohs(address.sin_port))}, settings,
                          "n1", [&](const batch_result& batch) { reported.set_value(batch); });
  exporter.add({});
  auto future = reported.get_future();
  REQUIRE(future.wait_for(50s) == std::future_status::ready);
  const batch_result batch = future.get();
  CHECK(batch.traces == 1);
  CHECK_FALSE(batch.accepted);
  ::close(port);
}

}  // namespace
}  // namespace cairn::net
