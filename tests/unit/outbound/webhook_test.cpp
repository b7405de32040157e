// The pure parts of webhooks. No address in this file is ever connected to.
#include "net/text/header_lines.hpp"
#include "net/webhook/allow_list.hpp"
#include "net/webhook/budget.hpp"
#include "net/webhook/headers.hpp"
#include "net/webhook/refusals.hpp"
#include "net/webhook/signing.hpp"
#include "net/webhook/verdict.hpp"
#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>

namespace cairn::net::webhook {
namespace {

using namespace std::literals;
using texts = std::vector<std::string>;

void check_scopes(address_scope wanted, const texts& addresses) {
  for (const std::string& text : addresses) {
    CAPTURE(text);
    const auto address = ip_address::parse(text);
    CHECK((address && scope_of(*address) == wanted));
  }
}

void check_urls(std::string_view list, bool allowed, const texts& urls) {
  for (const std::string& url : urls) {
    CAPTURE(url);
    CHECK(allow_list::parse(list)->check_url(url).ok() == allowed);
  }
}

bool may_connect(std::string_view list, std::string_view url, std::string_view address) {
  const allow_list parsed = *allow_list::parse(list);
  return parsed.check_address(*parsed.check_url(url), address).ok();
}

verdict judge_status(int code, outbound::field_list fields = {}) {
  return judge({1, outbound::answer{code, std::move(fields)}, true});
}

TEST_CASE("webhook address: each range has its scope up to its borders") {
  check_scopes(address_scope::global,
               {"1.0.0.0", "9.255.255.255", "11.0.0.0", "100.63.255.255", "100.128.0.0",
                "128.0.0.0", "169.253.255.255", "169.255.0.0", "172.15.255.255", "172.32.0.0",
                "192.169.0.0", "223.255.255.255", "2606:4700::1", "[2a00::1]", "::ffff:11.0.0.1",
                "64:ff9b::11.0.0.1", "2002:b00:1::"});
  check_scopes(address_scope::internal,
               {"10.0.0.0", "10.255.255.255", "100.64.0.0", "100.127.255.255", "172.16.0.0",
                "172.31.255.255", "192.168.0.1", "198.19.0.1", "fc00::1", "fdff::1", "fec0::1",
                "::ffff:10.0.0.1", "64:ff9b::192.168.0.1", "2002:a00:1::", "64:ff9b:1::11.0.0.1"});
  check_scopes(address_scope::loopback, {"127.0.0.1", "127.255.255.255", "::1", "::ffff:7f00:1"});
  check_scopes(address_scope::forbidden, {"0.0.0.0",
                                          "0.1.2.3",
                                          "169.254.0.0",
                                          "169.254.169.254",
                                          "169.254.255.255",
                                          "224.0.0.1",
                                          "255.255.255.255",
                                          "100.100.100.200",
                                          "168.63.129.16",
                                          "::",
                                          "fe80::1",
                                          "febf::1",
                                          "ff02::1",
                                          "fd00:ec2::254",
                                          "::ffff:169.254.169.254",
                                          "::169.254.169.254",
                                          "::ffff:0:169.254.169.254",
                                          "64:ff9b::a9fe:a9fe",
                                          "64:ff9b:1::a9fe:a9fe",
                                          "64:ff9b::127.0.0.1",
                                          "2002:a9fe:a9fe::",
                                          "2002:7f00:1::",
                                          "2001::5601:5601"});
}

TEST_CASE("webhook allow list: a name matches only itself, and a wildcard only what is below it") {
  const auto list = " Hooks.Example.com. , *.b.example,api.example:8443,"sv;
  check_urls(list, true,
             {"https://hooks.example.com/x?y=a@b", "HTTP://HOOKS.example.com.:81",
              "http://a.b.example", "http://a.a.b.example", "https://api.example:8443/@x"});
  check_urls(list, false,
             {"https://example.com", "https://xhooks.example.com",
              "https://hooks.example.com.evil.example", "http://b.example", "http://ab.example",
              "https://api.example", "ftp://hooks.example.com", "file:///etc/passwd",
              "hooks.example.com", "https://hooks.example.com@evil.example",
              "https://evil.example#@hooks.example.com", "https://evil.example\\.b.example",
              "https://u:p@hooks.example.com", "https://hooks.example.com/\r\nX: y",
              "https://hooks.example.com/" + std::string(k_url_bytes_max, 'a')});
  check_urls("", false, {"https://example.com"});
}

TEST_CASE("webhook allow list: a private address in a URL must be listed, however it is written") {
  const texts loopback{"http://127.0.0.1", "http://2130706433", "http://0x7f.1",
                       "http://[::ffff:127.0.0.1]"};
  check_urls("*", false, loopback);
  check_urls("127.0.0.1", true, loopback);
  check_urls("*", true, {"http://11.0.0.1", "https://any.example"});
  check_urls("a.example", false, {"http://11.0.0.1"});
  const auto list = "10.1.0.0/17,[::1]:81,fd12::/16,127.0.0.1:82"sv;
  check_urls(list, true,
             {"http://10.1.127.255", "http://[::1]:81", "http://[fd12::5]", "http://127.0.0.1:82"});
  check_urls(list, false,
             {"http://10.1.128.0", "http://[::1]", "http://127.0.0.1:81", "http://localhost:82"});
  check_urls("::/0", false, {"http://10.0.0.1"});
}

TEST_CASE("webhook allow list: no entry allows a link-local address") {
  const auto list = "*,0.0.0.0/0,::/0,169.254.169.254,fe80::/10"sv;
  check_urls(list, false,
             {"http://169.254.169.254", "http://[fe80::1]", "http://[fe80::1%25eth0]",
              "http://0.0.0.0", "http://[::ffff:a9fe:a9fe]", "http://2852039166"});
  for (const auto address : {"169.254.169.254"sv, "fe80::1%eth0"sv, "64:ff9b::a9fe:a9fe"sv, ""sv})
    CHECK_FALSE(may_connect(list, "http://a.example", address));
}

TEST_CASE("webhook allow list: a listed name may lead only to a global or a listed address") {
  CHECK(may_connect("a.example", "http://a.example", "11.0.0.1"));
  CHECK_FALSE(may_connect("a.example", "http://a.example", "10.0.0.1"));
  CHECK_FALSE(may_connect("a.example,localhost", "http://a.example", "127.0.0.1"));
  CHECK(may_connect("a.example,10.0.0.0/8", "http://a.example", "10.0.0.1"));
  CHECK_FALSE(may_connect("a.example,10.0.0.1:81", "http://a.example", "10.0.0.1"));
  CHECK(may_connect("localhost", "http://localhost", "::1"));
  CHECK_FALSE(may_connect("localhost", "http://localhost", "10.0.0.1"));
  CHECK_FALSE(may_connect("*", "http://localhost", "127.0.0.1"));
}

TEST_CASE("webhook allow list: a wrong entry is named") {
  for (const auto entry : {"https://a.example"sv, "a.example/x"sv, "a:0"sv, "a:65536"sv, "a:"sv,
                           "10.0.0.0/33"sv, "10.0.0"sv, "10.0.0.256"sv, "a.*.example"sv,
                           "*example"sv, ".example"sv, "a b"sv, "*.1"sv}) {
    const auto list = allow_list::parse("good.example," + std::string(entry));
    CHECK((!list && testing::mentions(list.error().detail, {entry})));
  }
}

TEST_CASE("webhook keys: a text has the same keys however it was saved") {
  for (const auto file :
       {"new\nold"sv, "new\r\nold\r\n"sv, "new\rold\r"sv, "\xef\xbb\xbfnew\nold\n"sv,
        "# gr\xfcn\n\n  new\t\nold \n\n"sv, "\xff\xfen\0e\0w\0\n\0o\0l\0d\0"sv})
    CHECK(*parse_keys(file) == texts{"new", "old"});
}

TEST_CASE("webhook keys: a binary or PEM file is one key, and an empty one is refused") {
  for (const auto file : {"a\n\x01z"sv, "a\n\xfez"sv, " \0\n"sv, "#\xfe\x81"sv})
    CHECK(*parse_keys(file) == texts{std::string(file)});
  CHECK(*parse_keys("-----BEGIN K-----\nab\n-----END K-----\n") ==
        texts{"-----BEGIN K-----ab-----END K-----"});
  for (const auto file : {""sv, " \n"sv, "# none\n"sv, "1\n2\n3\n4\n5\n6\n7\n8\n9\n"sv})
    CHECK(parse_keys(file).code() == errc::invalid_argument);
}

// The expected values come from Python's hmac module.
TEST_CASE("webhook signing: secrets and signatures never change") {
  const std::string secret = derive_secret("key", "salt");
  CHECK(secret_text(secret) == "whsec_IqWgxnIcCdyDsAKByKzeBJvsDAL9wYoqCkOPK2mPxDc=");
  CHECK(signature_of(secret, {"1_2_3", "1700000000", "{}"}) ==
        "v1,X0FM5C2B80mnsvXPLZ1Fu+uVsGmidgtxeSi0YdIqzWQ=");
}

TEST_CASE("webhook verdict: only failures of the record use an attempt") {
  for (const int code : {200, 204, 299})
    CHECK(judge_status(code).what == verdict::done);
  for (const int code : {301, 307, 400, 404, 500, 501, 505})
    CHECK(judge_status(code).what == verdict::retry);
  for (const int code : {429, 502, 503, 504})
    CHECK(judge_status(code).what == verdict::unavailable);
  CHECK(judge_status(410).what == verdict::gone);
  CHECK(judge({1, error{errc::timeout, "late"}, true}).what == verdict::retry);
  CHECK(judge({1, error{errc::timeout, "late"}, false}).what == verdict::unavailable);
  CHECK(judge_status(500, {{"retry-after", "7"}}).delay.count() == 7000);
  CHECK(judge_status(429, {{"retry-after", "soon"}}).delay.count() == 0);
}

TEST_CASE("webhook budget: a thousand greedy subscriptions each get a request, within the limit") {
  constexpr std::uint64_t k_most = 2048;
  const budget limits(k_most, 256 * k_mib_bytes);
  usage all;
  for (int i = 0; i < 1000; ++i) {
    usage own;
    while (const std::uint64_t more =
               std::min(256 - own.requests, limits.room_for({own, own, all}))) {
      own.requests += more;
      all.requests += more;
    }
    REQUIRE(own.requests >= (i == 0 ? 256 : 1));
  }
  CHECK(all.requests <= k_most);
  CHECK(limits.room_for({.all = {k_most, 0}}) == 0);
}

TEST_CASE("webhook budget: large bodies of one subscription leave memory for the others") {
  constexpr std::uint64_t k_most = 256 * k_mib_bytes;
  const budget limits(2048, k_most);
  const usage large{4, k_most / 4};
  CHECK_FALSE(limits.has_memory({large, large, large}, k_mib_bytes));
  CHECK(limits.has_memory({{}, large, large}, k_mib_bytes));
  CHECK_FALSE(limits.has_memory({.all = {16, k_most}}, k_mib_bytes));
  CHECK(limits.room_for({.all = {16, k_most}}) > 0);  // for small records
}

TEST_CASE("webhook budget: any number of subscriptions of one tenant leave room for another") {
  for (const std::uint64_t most : {k_mib_bytes, 40 * k_mib_bytes, 256 * k_mib_bytes}) {
    for (const std::uint64_t size : {20 * k_kib_bytes, k_mib_bytes, 22 * k_mib_bytes}) {
      const budget limits(64, most);
      usage greedy;
      while (limits.room_for({{}, greedy, greedy}) > 0)
        ++greedy.requests;
      while (limits.has_memory({{}, greedy, greedy}, size))
        greedy.bytes += size;
      CHECK(greedy.bytes >= size);
      CHECK(limits.room_for({.all = greedy}) > 0);
      CHECK(limits.has_memory({.all = greedy}, 16 * k_mib_bytes));
    }
  }
}

/// One request after each trial time. A small letter is a record that is refused, a capital one
/// that is accepted, and '-' has no connection. Returns the refusals that were blamed.
std::string blamed_in(std::string_view answers) {
  refusals seen;
  refusals::time_point now;
  std::string blamed;
  for (const char c : answers) {
    now += refusals::k_trial_time;
    const refusals::record which{static_cast<std::uint64_t>(c | ' '), 0};
    if (c == '-') {
      seen.acquit_all();
    } else if (c < 'a') {
      seen.accept(which, seen.start());
    } else if (seen.refuse(which, seen.start(), now)) {
      blamed += c;
    }
  }
  return blamed;
}

TEST_CASE("webhook refusals: a record is blamed only while others get through") {
  CHECK(blamed_in("abXabab") == "bab");
  CHECK(blamed_in("XYabababab").empty());     // down
  CHECK(blamed_in("abXcabcabc").empty());     // down again
  CHECK(blamed_in("abcXaBcacaCaa").empty());  // it limits its rate
  CHECK(blamed_in("aXaa-aaa") == "a");
  CHECK(blamed_in("aXaababaYb") == "ab");
}

TEST_CASE("webhook refusals: a request that overtakes the start of an outage proves nothing") {
  for (const std::uint64_t accepted : {1U, 4U}) {
    refusals seen;
    const std::uint64_t first = seen.start();
    for (std::uint64_t i = 0; i < accepted; ++i)
      seen.accept({2, i}, seen.start());
    CHECK_FALSE(seen.refuse({1, 0}, first, {}));
    CHECK_FALSE(seen.refuse({1, 0}, seen.start(), {}));
    CHECK(seen.refuse({1, 0}, seen.start(), refusals::time_point(1h)) == (accepted == 4));
  }
}

TEST_CASE("webhook refusals: a long outage takes bounded memory") {
  refusals seen;
  for (std::uint64_t i = 0; i < 1000; ++i)
    CHECK_FALSE(seen.refuse({1, i}, seen.start(), {}));
  CHECK(seen.waiting() == refusals::k_records_max);
}

TEST_CASE("webhook headers: the stored form never changes, and needs its key and its name") {
  const std::string key = derive_header_key("key", "s");
  const auto headers = *normal_headers(outbound::field_list{{"X-B", " 1:2 "}, {"A", ""}});
  std::string sealed = *seal(key, headers);
  CHECK(secret_text(sealed) ==
        "whsec_vH3QDyPu95Izse1Zp0mXl6K/kN56MkZ6IznZ");  // from Python's cryptography
  CHECK((unseal(key, sealed) == outbound::field_list{{"a", ""}, {"x-b", "1:2"}}));
  CHECK_FALSE(unseal(derive_header_key("key", "t"), sealed).has_value());
  CHECK_FALSE(unseal(derive_header_key("other", "s"), sealed).has_value());
  sealed.pop_back();
  CHECK_FALSE(unseal(key, sealed).has_value());
}

TEST_CASE("webhook headers: a file has the same ones however it was saved") {
  const std::map<std::string, std::string> wanted{{"A", "1"}, {"B", ":"}};
  for (const auto file : {"A: 1\nB::"sv, "A: 1\r\nB: :\r\n\x1a"sv, "A : 1 \r\r\tB:\t:\r"sv,
                          "\xef\xbb\xbf# c\nA: 1\nB: :\n"sv})
    CHECK((*parse_header_lines(file) == wanted));
  for (const auto file : {"\r\nsecret"sv, "\n\"A\": secret"sv, "A: 1\nA: secret"sv,
                          "\rA: secret\xfc"sv, "\nA:\xc2\xa0secret"sv}) {
    const std::string why = parse_header_lines(file).error().detail;
    CHECK((why.starts_with("line 2") && why.find("secret") == std::string::npos));
  }
}

}  // namespace
}  // namespace cairn::net::webhook
