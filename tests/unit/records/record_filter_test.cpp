#include "proto/record_filter.hpp"

#include "proto/field_survey.hpp"
#include "proto/json_path.hpp"
#include "tests/support/filter_model.hpp"
#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <rapidcheck.h>

namespace cairn::filter_test {
namespace {

using proto::record_filter;
using texts = std::vector<std::string>;

bool holds(const texts& conditions, std::string_view json) {
  const auto filter = record_filter::parse(conditions);
  REQUIRE(filter.ok());
  proto::record_view record;
  record.value = as_byte_span(json);
  CHECK(filter->matches(record) == testing::model_matches(conditions, record));
  return filter->matches(record);
}

std::string refusal(const texts& conditions) {
  const auto filter = record_filter::parse(conditions);
  REQUIRE(filter.code() == errc::invalid_argument);
  return filter.error().detail;
}

std::string warning(const texts& conditions, const texts& values,
                    proto::value_kind kind = proto::value_kind::json) {
  const auto filter = record_filter::parse(conditions);
  REQUIRE(filter.ok());
  proto::field_survey survey(*filter);
  for (const std::string& value : values) {
    proto::record_view record;
    record.value = as_byte_span(value);
    record.kind = kind;
    CHECK(survey.examine(record) == filter->matches(record));
  }
  return survey.warning();
}

std::size_t below(std::size_t end) {
  return *rc::gen::resize(100, rc::gen::inRange<std::size_t>(0, end));
}

std::string_view one_of(std::initializer_list<std::string_view> choices) {
  return choices.begin()[below(choices.size())];
}

std::string_view any_text() {
  return one_of({"", "7", "7", "7.0", "x", "x", "xy", "null", "\"}", "\\", "\xc3\xa9"});
}

std::string any_json(std::size_t depth) {
  if (depth > 0 && below(depth + 1) > 0) {
    return std::string(
        one_of({"7", "7", "7.0", "null", R"("7")", R"("x")", R"("xy")", R"("")", R"("\u0078")",
                R"("\"}")", R"("\\")", R"("\u00E9")", "\"\xc3\xa9\"", R"([7,"]",{"a":7}])"}));
  }
  if (below(4) == 0) {
    std::string array = "[ ";
    for (std::size_t left = below(4); left > 0; --left)
      array += any_json(depth + 1) + (left > 1 ? "," : "");
    return array + ']';
  }
  std::string json = "{";
  for (std::size_t left = below(5); left > 0; --left) {
    const std::string_view space = one_of({"", "", " ", "\r\n\t"});
    const std::string_view name =
        one_of({"a", "a", "a", "b", "b", "A", "a.b", "a.a", "a[]", "a*", R"(\u0061)"});
    json += fmt::format(R"({0}"{1}"{0}:{0}{2}{0}{3})", space, name, any_json(depth + 1),
                        left > 1 ? "," : "");
  }
  return json + '}';
}

texts any_conditions() {
  texts conditions(1 + below(3));
  for (std::string& one : conditions) {
    one =
        one_of({"key",        "header.h",  "header.H",  "header.i",    "value.a",     "value.a",
                "value.b",    "value.a.a", "value.a.b", "value.b.a.a", "value",       "value[]",
                "value.[].a", "value.a[]", "value.a[]", "value.a[].b", "value.a[][]", "value.a.b[]",
                "value.a*",   "value.a*",  "header.h*"});
    one += one_of({"=", "!=", "^=", "*="});
    one += any_text();
  }
  return conditions;
}

}  // namespace

TEST_CASE("record filter: numbers and literals are compared as written") {
  CHECK(holds({"value.n=7"}, R"({"n": 7 })"));
  CHECK(holds({"value.n=7"}, R"({"n":"7"})"));
  CHECK_FALSE(holds({"value.n=7"}, R"({"n":7.0})"));
  CHECK(holds({"value.n=123456789012345678901234567890", "value.e=-1E+999", "value.z=null"},
              R"({"e":-1E+999,"z":null,"n":123456789012345678901234567890})"));
}

TEST_CASE("record filter: names and strings are compared without their escapes") {
  CHECK(holds({"value.a/=\"\\\b\f\n\r\t"}, R"({"\u0061\/":"\"\\\b\f\n\r\t"})"));
  CHECK(holds({"value.a=\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"},
              R"({"a":"\u00e9\u20AC\ud83d\ude00"})"));
  CHECK_FALSE(holds({R"(value.a=\n)"}, R"({"a":"\n"})"));
  CHECK(holds({"value.a==b!=c"}, R"({"a":"=b!=c"})"));
  const std::string json = R"({"a":"\u0078)" + std::string(3000, 'x') + "\"}";
  CHECK(holds({"value.a^=" + std::string(2039, 'x')}, json));
  CHECK_FALSE(holds({"value.a=" + std::string(2040, 'x')}, json));
}

TEST_CASE("record filter: arrays, objects and replaced members count as missing") {
  for (const std::string_view json :
       {R"({"a":{"b":[1]}})", R"({"a":{"b":{}}})", R"({"a":[{"b":1}]})", R"({"a":{"b":1},"a":{}})",
        R"({"a":{"b":1},"a":1})", R"([{"a":{"b":1}}])", "1"}) {
    CHECK_FALSE(holds({"value.a.b^="}, json));
    CHECK(holds({"value.a.b!=1"}, json));
  }
}

TEST_CASE("record filter: one choice of each field must hold, and every exclusion") {
  const std::string_view json = R"({"a":"xy","b":2})";
  CHECK(holds({"value.a=z", "value.b=2", "value.a^=x"}, json));
  CHECK_FALSE(holds({"value.a=xy", "value.b=3"}, json));
  CHECK_FALSE(holds({"value.a^=x", "value.a!=z", "value.a!=xy"}, json));
}

TEST_CASE("record filter: a dot is part of a name only if the plain path finds nothing") {
  CHECK(holds({"value.a.b.c=1"}, R"({"a.b.c":1})"));
  CHECK(holds({"value.a.b.c=1"}, R"({"a":{"b":{"c":{}}},"a.b":{"c":1}})"));
  CHECK(holds({"value.a.b.c=1"}, R"({"a":{"b.c":1},"a.b":{"c":2}})"));
  for (const std::string_view json : {R"({"a.b":1,"a":{"b":2}})", R"({"a":{"b":2},"a.b":1})"}) {
    CHECK_FALSE(holds({"value.a.b=1"}, json));
    CHECK(holds({"value.a.b=2", "value.a.b!=1"}, json));
    CHECK(proto::find_json_path(json, "a.b") == "2");
  }
  CHECK(proto::find_json_path(R"({"a":{"b":[]},"a\u002eb":"x"})", "a.b") == R"("x")");
  CHECK(!proto::find_json_path(R"({"a":{"b":1},"a":{}})", "a.b"));
}

TEST_CASE("record filter: [] is any element, and != then means none") {
  const std::string_view json = R"({"t":["eu","paid"],"i":[{"n":7},3,{"n":[8]}],"e":[]})";
  CHECK(holds({"value.t[]=paid", "value.i[].n=7", "value.i[].n[]=8", "value.t.[]^=e"}, json));
  CHECK(holds({"value.t[]!=us", "value.e[]!=x"}, json));
  CHECK_FALSE(holds({"value.t[]!=paid"}, json));
  CHECK_FALSE(holds({"value.t=paid"}, json));
  CHECK_FALSE(holds({"value.t[]=paid"}, R"({"t":"paid"})"));
  CHECK(holds({"value[]=2", "value.[].a=1"}, R"([{"a":1},2])"));
}

TEST_CASE("record filter: each *= must hold, also in the whole value") {
  const std::string json = R"({"m":")" + std::string(5000, 'x') + R"(\n\u0074imeout","n":120})";
  CHECK(holds({"value.m*=timeout", "value.m*=xx", "value.n*=2", R"(value*="n":1)"}, json));
  CHECK_FALSE(holds({"value.m*=timeout", "value.m*=y"}, json));
  CHECK(holds({"value*=M\xc3\xbcller", "value*=a/b", R"(value*=\u00fc)"},
              R"({"n":"M\u00fcller","p":["a\/b"]})"));
  CHECK(holds({"value=a\"b"}, R"( "a\"b" )"));
}

TEST_CASE("record filter: a member whose name has [] or a star keeps its meaning") {
  CHECK(holds({"value.t[]=x"}, R"({"t[]":"x","t":["y"]})"));
  CHECK_FALSE(holds({"value.t[]=y"}, R"({"t[]":"x","t":["y"]})"));
  CHECK(holds({"value.a*=x", "value.a*=y"}, R"({"a*":"x"})"));
  CHECK_FALSE(holds({"value.a*=x"}, R"({"a*":"xy","a":"xy"})"));
  CHECK(holds({"value.*=1", "value.[]=2"}, R"({"*":1,"[]":2})"));
}

TEST_CASE("field survey: a field that no record has is told with its likely cause") {
  const texts log{R"({"Level":"WARN","tags":["eu"],"i":[{"n":7}],"o":{"id":1},"s":"{}","e":[]})"};
  for (const auto& [condition, told] :
       std::map<std::string, std::string_view>{{"value.tags=paid", "try value.tags[]=paid"},
                                               {"value.i.n!=7", "try value.i[].n!=7"},
                                               {"value.i[0].n=7", "try value.i[].n=7"},
                                               {"value.tags.0*=e", "try value.tags[]*=e"},
                                               {"value.level=WARN", "try value.Level=WARN"},
                                               {"value.o.id[]=1", "try value.o.id=1"},
                                               {"value.o.di=1", "value.o has other members: id"},
                                               {"value.o=1", "value.o is an object"},
                                               {"value.s.a=1", "value.s*=1"},
                                               {"value.e[]=1", "empty array"},
                                               {"header.h=1", "no headers"},
                                               {"key=1", "without keys"}})
    CHECK(testing::mentions(warning({condition}, log), {told}));
  CHECK(testing::mentions(warning({"value.Level=x"}, log, proto::value_kind::text),
                          {"as text", "value*=x"}));
  CHECK(testing::mentions(warning({"value.Level=x"}, log, proto::value_kind::bytes), {"as bytes"}));
}

TEST_CASE("field survey: one record with the field is enough, whatever else rejects it") {
  texts log(100, R"({"a":1})");
  CHECK(warning({"value.b=1"}, {}).empty());
  log.emplace_back(R"({"b":2,"tags":["x"]})");
  CHECK(warning({"value.b=1", "value.a=9"}, log).empty());
  CHECK(testing::mentions(warning({"value.tags=x"}, log), {"try value.tags[]=x"}));
}

TEST_CASE("field survey: the warning is a short line, whatever the names and the depth") {
  const std::string name = "\xc3\xa9" + std::string(100, 'n');
  const texts log{R"({"\r\n":1,")" + std::string(9000, 'm') + R"(":1})",
                  std::string(1000, '[') + std::string(1000, ']')};
  texts conditions;
  for (int i = 0; i < 16; ++i)
    conditions.push_back(fmt::format("value.{}{}=\n", i, name));
  const std::string text = warning(conditions, log);
  CHECK((!text.empty() && text.size() < 1500));
  CHECK(std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; }));
}

TEST_CASE("record filter: a text of any length is found at any place") {
  const std::string letters = "abcdefghijklmnopqr\xc3\xa9";
  for (std::size_t place = 0; place < 50; ++place) {
    for (std::size_t cut = 0; cut < letters.size() - 1; ++cut) {
      const std::string text = letters.substr(cut);
      CHECK(holds({"value.a=" + text},
                  fmt::format(R"({}{{"a":"{}"}})", std::string(place, ' '), text)));
    }
  }
}

TEST_CASE("record filter: a malformed condition is named, with the three forms") {
  for (const char* const wrong :
       {"", "key", "=1", "Key=1", "key.a=1", "key!^=1", "values=1", "value[0]=1", "value*^=1",
        "key[]=1", "value.=1", "value.a..b=1", "header=1", "header.!=1", "offset=1", "value.n>=1"})
    CHECK(testing::mentions(refusal({"key=a", wrong}), {"where[1]", "key=", "header.", "value."}));
}

TEST_CASE("record filter: each limit is exact") {
  CHECK(record_filter::parse(texts(16, "key=" + std::string(124, 'x'))).ok());
  CHECK(testing::mentions(refusal(texts(17, "key=")), {"where[16]"}));
  CHECK(testing::mentions(refusal({"key=" + std::string(2041, 'x'), "key="}), {"where[1]"}));
  CHECK(holds({"value.a.b.c.d.e.f.g.h=1"}, R"({"a":{"b":{"c":{"d":{"e":{"f":{"g":{"h":1}}}}}}}})"));
  CHECK(testing::mentions(refusal({"value.a.b.c.d.e.f.g.h.i=1"}), {"where[0]"}));
  CHECK(holds({"value[][][][].a[][][][]=1"}, R"([[[[{"a":[[[[1]]]]}]]]])"));
  CHECK(testing::mentions(refusal({"value[][][][].a[][][][][]=1"}), {"where[0]", "[]"}));
}

TEST_CASE("record filter: any conditions agree with the model on any record") {
  const bool good = rc::check([] {
    proto::batch_encoder encoder;
    for (int left = 10; left > 0; --left) {
      const std::string json = any_json(0);
      std::vector<proto::header_view> headers(below(3));
      for (proto::header_view& header : headers) {
        header = {one_of({"h", "H", "i", "h*"}), as_byte_span(any_text())};
        header.is_null = header.value.empty() && below(2) == 0;
      }
      const auto kind = below(10) == 0 ? proto::value_kind::text : proto::value_kind::json;
      proto::new_record record{{}, {}, headers, kind, {}, {}, below(10) == 0};
      if (!record.tombstone) record.value = as_byte_span(json);
      if (below(4) > 0) record.key = as_byte_span(any_text());
      encoder.append(record);
    }
    const shared_bytes payload = encoder.finish().payload;
    for (int left = 20; left > 0; --left) {
      const texts conditions = any_conditions();
      const auto filter = record_filter::parse(conditions);
      proto::batch_reader reader(payload.span());
      for (proto::record_view record; reader.next(record);) {
        const bool expected = testing::model_matches(conditions, record);
        proto::field_survey survey(*filter);
        RC_ASSERT(filter->matches(record) == expected);
        RC_ASSERT(survey.examine(record) == expected);
        RC_ASSERT(survey.warning().empty() == testing::model_has_fields(conditions, record));
      }
    }
  });
  CHECK(good);
}

}  // namespace cairn::filter_test
