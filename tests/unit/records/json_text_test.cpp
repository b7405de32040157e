#include "net/records/json_text.hpp"

#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>
#include <string>
#include <vector>

using namespace cairn;
using namespace cairn::net;

namespace {

std::string nested(std::size_t depth, std::string_view inside, std::string_view open = "[",
                   std::string_view close = "]") {
  std::string text;
  for (std::size_t i = 0; i < depth; ++i)
    text += open;
  text += inside;
  for (std::size_t i = 0; i < depth; ++i)
    text += close;
  return text;
}

}  // namespace

TEST_CASE("json: accepts every kind of RFC 8259 value") {
  json_checker checker;
  const std::vector<std::string> texts{"0",
                                       "-0",
                                       "-1.5e+3",
                                       "18446744073709551615",
                                       "true",
                                       "false",
                                       "null",
                                       "\"\"",
                                       "{}",
                                       "[]",
                                       " \t\r\n{\"a\" : [1, 2 ,{\"b\":null}]}\n",
                                       "\"\\ud83d\\ude00 \\u0000 \\/\"",
                                       "\"\xf0\x9f\x98\x80\"",
                                       "{\"a\":{\"a\":1},\"b\":[{\"a\":1},{\"a\":2}]}",
                                       "{\"\":1,\" \":2}"};
  for (const auto& text : texts) {
    const auto good = checker.check(text);
    CHECK_MESSAGE(good.ok(), text, ": ", (good.ok() ? "" : good.error().detail));
  }
}

TEST_CASE("json: accepts numbers that do not fit 64 bits") {
  json_checker checker;
  for (const std::string_view text :
       {"123456789012345678901234567890", "-99999999999999999999", "1e309", "-1E+999", "0.1e-9999",
        "{\"n\":18446744073709551616,\"m\":[1e400]}"}) {
    const auto good = checker.check(text);
    CHECK_MESSAGE(good.ok(), text, ": ", (good.ok() ? "" : good.error().detail));
  }
}

TEST_CASE("json: rejects invalid JSON with reason and position") {
  struct row {
    std::string text;
    std::string_view reason;
  };
  const std::vector<row> rows{
      {"", "found nothing"},
      {" \n", "found nothing"},
      {"\xef\xbb\xbf{}", "byte order mark"},
      {"{} {}", "invalid JSON at byte 3"},
      {"1 2", "invalid JSON at byte 2"},
      {"{}x", "invalid JSON at byte 2"},
      {"[1,]", "invalid JSON at byte 3"},
      {"{\"a\":1,}", "invalid JSON"},
      {"{a:1}", "invalid JSON"},
      {"{'a':1}", "invalid JSON"},
      {"[1 2]", "invalid JSON"},
      {"NaN", "invalid JSON"},
      {"Infinity", "invalid JSON"},
      {"-Infinity", "number"},
      {"nul", ""},
      {"nullx", ""},
      {"// x\n1", "invalid JSON"},
      {"1 /* x */", "invalid JSON"},
      {"01", "invalid number"},
      {"+1", ""},
      {"1.", "invalid number"},
      {".5", ""},
      {"1e", "invalid number"},
      {"0x10", "invalid number"},
      {"[123456789012345678901234567890,]", "invalid JSON at byte 32"},
      {R"([123456789012345678901234567890,"\ud800"])", "lone surrogate"},
      {R"([123456789012345678901234567890,"\ud83d and more text after it"])", "lone surrogate"},
      {R"([123456789012345678901234567890,"\"",{"\udc00":1}])", "lone surrogate"},
      {R"([1e999,"\q"])", "invalid escape"},
      {"[1e999 2]", "invalid JSON"},
      {"[1e999,tru]", "invalid JSON"},
      {"[1e999,1.]", "invalid number"},
      {"[1e999,NaN]", "NaN at byte 7"},
      {R"({"a": -Infinity})", "-Infinity at byte 6"},
      {"\"a", "unterminated string"},
      {"\"a\nb\"", "unescaped control character"},
      {std::string("\"a\0b\"", 5), "unescaped control character"},
      {std::string("1\0", 2), ""},
      {"\"\\x41\"", "invalid escape"},
      {"\"\\ud800\"", "lone surrogate"},
      {"\"\\udc00\"", "lone surrogate"},
      {"\"\\ud800\\ud800\"", "lone surrogate"},
      {"{\"\\udead\":1}", "lone surrogate"},
      {"\"\xff\"", "invalid UTF-8"},
      {"\"\xc0\xaf\"", "invalid UTF-8"},
      {"\"\xed\xa0\x80\"", "invalid UTF-8"},
      {"\"\xf4\x90\x80\x80\"", "invalid UTF-8"},
  };
  json_checker checker;
  for (const auto& test : rows) {
    const auto& text = test.text;
    const auto& reason = test.reason;
    const auto good = checker.check(text);
    REQUIRE_MESSAGE(!good.ok(), text);
    CHECK(good.code() == errc::invalid_argument);
    CHECK_MESSAGE(good.error().detail.find(reason) != std::string::npos, text, " -> ",
                  good.error().detail);
  }
}

TEST_CASE("json: names may repeat in an object, also as escapes") {
  json_checker checker;
  for (const std::string_view text :
       {R"({"a":1,"a":2})", R"({"a":1,"\u0061":2})", R"([0,{"x":{"b":1,"c":2,"b":3}}])",
        R"({"a":1e999,"b":{"k":1,"k":1}})", R"({"":1,"":2})"}) {
    CHECK_MESSAGE(checker.check(text).ok(), text);
  }
}

TEST_CASE("json: 1,000 levels are taken, 1,001 are refused, whatever is innermost") {
  json_checker checker;
  for (const std::string_view inside : {"", "1", "1e999", "\"x\"", "1,[[]],{}"}) {
    const std::size_t inner = inside.ends_with("{}") ? 2 : 0;
    CHECK(checker.check(nested(998 - inner, inside)).ok());
    CHECK(checker.check(nested(999 - inner, inside)).ok());
    CHECK(checker.check(nested(1000 - inner, inside)).ok());
    for (const std::size_t depth : {1001U, 1002U, 1003U, 1'000'000U}) {
      const auto good = checker.check(nested(depth, inside));
      REQUIRE_FALSE(good.ok());
      CHECK(testing::mentions(good.error().detail, {"1000"}));
    }
  }
  CHECK(checker.check(nested(999, "{}", "{\"a\":", "}")).ok());
  CHECK_FALSE(checker.check(nested(1000, "{}", "{\"a\":", "}")).ok());
  CHECK_FALSE(checker.check(nested(1000, "1,")).ok());
}

TEST_CASE("json: a text inside a larger buffer needs no copy") {
  const std::string lines = "[1]\n[2]x\n{\"a\":[3]}\n" + std::string(100, ' ');
  json_checker checker;
  CHECK(checker.check(std::string_view(lines).substr(0, 3), lines.size()).ok());
  CHECK_FALSE(checker.check(std::string_view(lines).substr(4, 4), lines.size() - 4).ok());
  CHECK(checker.check(std::string_view(lines).substr(9, 9), lines.size() - 9).ok());
  // The bytes after the text must not make it valid.
  CHECK_FALSE(checker.check(std::string_view(lines).substr(9, 8), lines.size() - 9).ok());
  CHECK_FALSE(checker.check(std::string_view("\"a\"", 3).substr(0, 2), 3).ok());
}

TEST_CASE("json: large texts work, between small ones") {
  json_checker checker;
  const std::string large = "[" + std::string(3 * json_checker::k_kept_text_bytes, ' ') + "\"" +
                            std::string(json_checker::k_kept_text_bytes, 'x') + "\"]";
  for (int i = 0; i < 2; ++i) {
    CHECK(checker.check(large).ok());
    CHECK(checker.check("{}").ok());
    CHECK_FALSE(checker.check(large + "]").ok());
    CHECK_FALSE(checker.check(nested(1001, "")).ok());
    CHECK(checker.check(nested(1000, "")).ok());
  }
}
