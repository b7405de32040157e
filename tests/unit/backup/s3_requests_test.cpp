// Answers that a real server gives only on a bad day, from a scripted one on loopback.
#include "apps/backup/s3/credentials.hpp"
#include "apps/backup/s3/s3_store.hpp"
#include "tests/support/mentions.hpp"
#include "tests/support/scripted_server.hpp"
#include "tests/unit/backup/aws_home.hpp"

#include <deque>
#include <doctest/doctest.h>

namespace cairn::s3 {
namespace {

using namespace std::chrono_literals;
using testing::mentions;
using testing::scripted_answer;

std::string refusing(int status, std::string_view code, std::string_view more = {}) {
  return scripted_answer(status, fmt::format("<Error><Code>{}</Code>{}</Error>", code, more));
}

/// A key that lasts an hour, from a server whose clock is years behind.
std::string issuing(std::string_view id) {
  return scripted_answer(
      200,
      fmt::format(
          "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
          "<AccessKeyId>{0}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>"
          "token-{0}</SessionToken><Expiration>2001-01-01T01:00:00Z</Expiration>"
          "</Credentials></AssumeRoleWithWebIdentityResult>"
          "</AssumeRoleWithWebIdentityResponse>",
          id),
      "Date: Mon, 01 Jan 2001 00:00:00 GMT\r\n");
}

std::string listing(bool truncated, std::string_view more, std::vector<std::string_view> keys) {
  std::string xml =
      fmt::format("<ListBucketResult xmlns='x'><IsTruncated>{}</IsTruncated>{}", truncated, more);
  for (const std::string_view key : keys)
    xml += fmt::format("<Contents>\n <Key>{}</Key>\n <Size>7</Size></Contents>", key);
  return scripted_answer(200, xml + "</ListBucketResult>");
}

struct scripted_bucket : testing::aws_home {
  std::mutex mutex;
  std::deque<std::string> answers;
  testing::scripted_server server{[this](const std::string&) {
    const std::lock_guard lock(mutex);
    if (answers.empty()) return refusing(400, "Unexpected");
    std::string next = std::move(answers.front());
    answers.pop_front();
    return next;
  }};
  std::atomic<bool> stop = false;

  scripted_bucket() {
    values["AWS_ENDPOINT_URL"] = server.url() + "/s3";
    use_key("old");
  }
  void use_key(const std::string& id) {
    write("credentials", "[default]\naws_secret_access_key=s\naws_access_key_id=" + id);
  }
  void use_web_identity() {
    values["AWS_WEB_IDENTITY_TOKEN_FILE"] = write("token", "first\r\n");
    values["AWS_ROLE_ARN"] = "arn:aws:iam::1:role/r";
  }
  settings checked_settings() {
    settings chosen = *load_settings(lookup);
    REQUIRE((chosen.s3_endpoint && chosen.s3_endpoint->origin() == server.url()));
    REQUIRE((chosen.sts_endpoint && chosen.sts_endpoint->origin() == server.url()));
    return chosen;
  }
  std::unique_ptr<storage::object_store> open(std::string_view path = "b/p") {
    checked_settings();
    return *open_store(path, lookup, stop);
  }
  void script(std::deque<std::string> next) {
    const std::lock_guard lock(mutex);
    answers = std::move(next);
  }
  std::string seen(std::size_t index) { return server.requests().at(index); }
  std::size_t count() { return server.requests().size(); }
};

TEST_CASE_FIXTURE(scripted_bucket, "s3: transient failures are repeated, and others are not") {
  values["AWS_MAX_ATTEMPTS"] = "2";
  const auto store = open();
  for (const std::string& once :
       {refusing(503, "SlowDown"), refusing(400, "RequestTimeout"), scripted_answer(502, "<html>"),
        std::string("HTTP/1.1 200 X\r\nConnection: close\r\nContent-Length: 9\r\n\r\ncut")}) {
    script({once, scripted_answer(200, "whole")});
    CHECK(store->get("a")->text() == "whole");
  }
  CHECK(seen(0).starts_with("GET /s3/b/p/a "));
  script({refusing(500, "InternalError"), refusing(503, "SlowDown")});
  CHECK(store->get("a").error() == error{errc::unavailable, "s3://b/p/a: 503 SlowDown"});
  for (const auto& [final, code] : {std::pair(refusing(404, "NoSuchKey"), errc::not_found),
                                    {refusing(404, "NoSuchBucket"), errc::invalid_argument},
                                    {refusing(403, "AccessDenied"), errc::io_error},
                                    {refusing(507, "Full"), errc::disk_full}}) {
    script({final, scripted_answer(200)});
    CHECK(store->get("a").code() == code);
  }
  CHECK(count() == 14);
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: the bucket's region is learned once, and kept") {
  values["AWS_MAX_ATTEMPTS"] = "1";
  const std::string named =
      scripted_answer(301, "", "x-amz-bucket-region: eu-west-3\r\nLocation: /elsewhere\r\n");
  const std::string ok = scripted_answer(204);
  SUBCASE("from a field") {
    script({named, ok, ok});
  }
  SUBCASE("from the body") {
    script({refusing(400, "AuthorizationHeaderMalformed", "<Region>eu-west-3</Region>"), ok, ok});
  }
  SUBCASE("from HeadBucket") {
    script({scripted_answer(301), named, ok, ok});
  }
  const auto store = open();
  CHECK((store->put("a", "1") && store->remove("a")));
  CHECK(mentions(seen(count() - 1), {"DELETE /s3/b/p/a", "/eu-west-3/s3/"}));
  script({named});
  CHECK(mentions(store->get("a").error().detail, {"301", "eu-west-3"}));
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a wrong clock is corrected by the server's") {
  const std::string skewed =
      refusing(403, "RequestTimeTooSkewed", "<ServerTime>2001-02-03T04:05:06Z</ServerTime>");
  script({skewed, scripted_answer(200), skewed, skewed});
  const auto store = open();
  CHECK(store->get("a").ok());
  CHECK(seen(1).find("x-amz-date: 20010203T") != std::string::npos);
  CHECK(mentions(store->get("a").error().detail, {"RequestTimeTooSkewed", "clocks"}));
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: an expired key is read from its file again") {
  const auto store = open();
  script({refusing(400, "ExpiredToken")});
  CHECK(mentions(store->get("a").error().detail, {"ExpiredToken", home.file(".aws/credentials")}));
  use_key("new");
  script({refusing(400, "ExpiredToken"), scripted_answer(200)});
  CHECK(store->get("a").ok());
  CHECK(mentions(seen(2), {"Credential=new/"}));
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a web identity's key is replaced when it is refused") {
  use_web_identity();
  script({issuing("one"), refusing(400, "ExpiredToken"), issuing("two"), scripted_answer(200)});
  CHECK(open()->get("a").ok());
  CHECK(mentions(seen(0), {"POST /s3 ", "RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fr"}));
  CHECK(seen(0).ends_with("&WebIdentityToken=first"));
  CHECK(mentions(seen(3), {"Credential=two/", "x-amz-security-token: token-two"}));
  values["AWS_WEB_IDENTITY_TOKEN_FILE"] = home.file("missing");
  CHECK(open()->get("a").code() == errc::io_error);
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a web identity's key is renewed early, and outlasts STS") {
  use_web_identity();
  values["AWS_MAX_ATTEMPTS"] = "1";
  credentials keys(checked_settings(), lookup);
  const auto current = [&keys](credentials::clock::time_point now) {
    auto key = keys.current({}, now);
    while (keys.is_renewing())
      std::this_thread::yield();
    return key;
  };
  const credentials::clock::time_point start;
  const std::string down = scripted_answer(
      503, "<ErrorResponse><Error><Code>ServiceUnavailable</Code></Error></ErrorResponse>");
  script({issuing("one"), down, issuing("two"), down});
  CHECK(current(start)->id == "one");
  CHECK(current(start + 44min)->id == "one");
  CHECK(count() == 1);
  CHECK(current(start + 45min)->id == "one");
  CHECK(current(start + 45min + 1s)->id == "one");
  CHECK(count() == 2);
  write("token", "second");
  CHECK(current(start + 46min)->id == "one");
  CHECK(current(start + 46min)->id == "two");
  CHECK(seen(2).ends_with("=second"));
  CHECK(mentions(current(start + 106min).error().detail, {"ServiceUnavailable"}));
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: nobody waits for a silent STS while the key is valid") {
  use_web_identity();
  credentials keys(checked_settings(), lookup);
  const credentials::clock::time_point start;
  script({issuing("one"), ""});
  CHECK(keys.current({}, start)->id == "one");
  CHECK(keys.current({}, start + 45min)->id == "one");
  CHECK(keys.current({}, start + 59min)->id == "one");
  CHECK(keys.is_renewing());
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: later stores use the key, although its source is gone") {
  using patience = storage::object_target::patience;
  const std::string ok = scripted_answer(200);
  SUBCASE("STS") {
    use_web_identity();
    script({issuing("old"), ok});
  }
  SUBCASE("a profile") {
    script({ok});
  }
  checked_settings();
  const auto target = *open_bucket("b/p", lookup);
  CHECK((*target->open(patience::background))->get("a").ok());
  write("credentials", "");
  const auto later = *target->open(patience::client_waits);
  script({ok, refusing(403, "InvalidAccessKeyId")});
  CHECK(later->get("a").ok());
  CHECK(later->get("a").code() == errc::io_error);
  script({ok});  // one wrong refusal must not cost the key
  CHECK(later->get("a").ok());
  CHECK(mentions(seen(count() - 1), {"Credential=old/"}));
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a proxy's page says nothing about any object") {
  const auto store = open();
  for (const std::string& page :
       {scripted_answer(404), scripted_answer(404, "<html>"), refusing(404, "NoRoute"),
        scripted_answer(200, "<html>", "Content-Type: text/html\r\n"), scripted_answer(200),
        scripted_answer(200, "Back soon")}) {
    CAPTURE(page);
    script(std::deque<std::string>(4, page));
    CHECK(store->get_range("a", 100, 1).code() == errc::io_error);
    CHECK(store->list("").code() == errc::io_error);
    CHECK(store->remove("a").code() == errc::io_error);
  }
  const std::string missing = refusing(404, "NoSuchKey");
  script({missing, missing, scripted_answer(200), missing});
  CHECK(store->list("").code() == errc::io_error);
  CHECK(store->remove("a").ok());
  CHECK(store->remove("a").ok());
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a bucket at its quota is full") {
  script({refusing(403, "QuotaExceeded"), refusing(400, "XMinioAdminBucketQuotaExceeded")});
  const auto store = open();
  CHECK(store->put("a", "1").code() == errc::disk_full);
  CHECK(store->put("a", "1").code() == errc::disk_full);
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a list is complete, with its keys decoded, or it fails") {
  const auto store = open("b/a &+");
  script({listing(true, "<EncodingType>url</EncodingType>", {"a+%26%2B/1", "a%20%26%2B/2/3"}),
          listing(false, "", {"a &amp;+/4"})});
  const auto found = store->list("");
  REQUIRE(found.ok());
  CHECK((found->size() == 2 && found->at("1").size_bytes == 7 && found->contains("4")));
  CHECK(mentions(seen(1), {"marker=a%20%26%2B%2F2%2F3&"}));
  script({listing(true, "<NextMarker>a</NextMarker>", {}), listing(false, "", {"a &amp;+/4"})});
  const auto after_gap = store->list("");
  CHECK((after_gap.ok() && after_gap->contains("4")));
  const std::string same = listing(true, "", {"a"});
  for (const std::string& bad :
       {same, listing(true, "", {}), scripted_answer(200, "<html></html>"),
        scripted_answer(200, "<ListBucketResult><IsTruncated>false</IsTruncated><Contents>")}) {
    script({same, bad});
    CHECK(mentions(store->list("").error().detail, {"malformed"}));
  }
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: a range is exact, however the server sends it") {
  const auto store = open();
  const auto range_from = [&](std::string answer) {
    script({std::move(answer)});
    const auto bytes = store->get_range("a", 2, 3);
    return std::string(bytes ? bytes->text() : to_string(bytes.code()));
  };
  CHECK(range_from(scripted_answer(206, "234", "Content-Range: bytes 2-4/9\r\n")) == "234");
  CHECK(mentions(seen(0), {"range: bytes=2-4"}));
  CHECK(range_from(scripted_answer(200, "234", "Content-Range: bytes 2-4/9\r\n")) == "234");
  CHECK(range_from(scripted_answer(200, "012345678")) == "234");
  CHECK(range_from(scripted_answer(206, "23", "Content-Range: bytes 2-3/4\r\n")) == "corruption");
  CHECK(range_from(refusing(416, "InvalidRange")) == "corruption");
  CHECK(range_from(scripted_answer(206, "012", "Content-Range: bytes 0-2/9\r\n")) == "io-error");
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: versions are noticed without the permission to ask") {
  const auto store = open();
  const std::string denied = refusing(403, "AccessDenied");
  script({scripted_answer(200, "", "x-amz-version-id: 1\r\n"), denied,
          scripted_answer(200, "<VersioningConfiguration/>"),
          scripted_answer(204, "", "x-amz-delete-marker: true\r\n")});
  REQUIRE(store->put("a", "1").ok());
  CHECK_FALSE(store->keeps_versions());
  CHECK_FALSE(store->keeps_versions());
  REQUIRE(store->remove("a").ok());
  CHECK(store->keeps_versions());
}

TEST_CASE_FIXTURE(scripted_bucket, "s3: nothing is sent after an interruption") {
  const auto store = open();
  stop = true;
  CHECK(store->get("a").code() == errc::unavailable);
  CHECK(count() == 0);
}

}  // namespace
}  // namespace cairn::s3
