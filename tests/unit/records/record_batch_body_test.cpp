#include "net/records/append_body.hpp"
#include "tests/support/mentions.hpp"

#include <doctest/doctest.h>
#include <string>

using namespace cairn;
using namespace cairn::net;

namespace {

result<encoded_batch> parse(std::string_view body, std::uint64_t max_record_bytes = 1000,
                            std::uint32_t max_records = 100) {
  append_body_options options;
  options.content_type = "application/vnd.cairn.records+json";
  options.max_record_bytes = max_record_bytes;
  options.max_records = max_records;
  return parse_append_body(body, options);
}

std::string reason(std::string_view body) {
  const auto batch = parse(body);
  REQUIRE_MESSAGE(!batch.ok(), body);
  CHECK_MESSAGE(batch.code() == errc::invalid_argument, body);
  return batch.error().detail;
}

}  // namespace

TEST_CASE("record batch: values keep their bytes, with keys and headers beside them") {
  const auto batch = parse(
      " { \"records\" : [ {\"value\": {\"a\" :1.0,  \"b\":[ ]} , \"key\":\"k\\u00e4\","
      "\"headers\":{\"X-One\":\"1\",\"two\":\"\"}},\n"
      "{\"value_base64\":\"AP8=\"},{\"key\":\"\",\"value\":  123456789012345678901234567890  },"
      "{\"value\":\"\\ud83d\\ude00\"},{\"value\":null}]}\n");
  REQUIRE_MESSAGE(batch.ok(), (batch.ok() ? "" : batch.error().detail));
  CHECK(batch->record_count == 5);
  proto::batch_reader reader(batch->payload.span());
  proto::record_view record;
  REQUIRE(reader.next(record));
  CHECK(as_text(record.value) == "{\"a\" :1.0,  \"b\":[ ]}");
  CHECK(as_text(record.key.value()) == "k\xc3\xa4");
  REQUIRE(record.headers.size() == 2);
  auto header = record.headers.begin();
  CHECK(header->name == "X-One");
  CHECK(as_text((*header).value) == "1");
  ++header;
  CHECK(header->name == "two");
  CHECK(header->value.empty());
  REQUIRE(reader.next(record));
  CHECK(as_text(record.value) == std::string_view("\0\xff", 2));
  CHECK(record.kind == proto::value_kind::bytes);
  CHECK_FALSE(record.key.has_value());
  REQUIRE(reader.next(record));
  CHECK(as_text(record.value) == "123456789012345678901234567890");
  CHECK(record.key.value().empty());
  REQUIRE(reader.next(record));
  CHECK(as_text(record.value) == "\"\\ud83d\\ude00\"");
  REQUIRE(reader.next(record));
  CHECK(as_text(record.value) == "null");
  CHECK(record.kind == proto::value_kind::json);
  CHECK_FALSE(reader.next(record));
}

TEST_CASE("record batch: errors name the path of the field") {
  struct row {
    std::string_view body;
    std::string_view reason;
  };
  for (const auto& test : {
           row{"", "body: "},
           row{"  ", "body: "},
           row{"[]", "body: wrong type"},
           row{"{}", "records: missing field"},
           row{"{\"records\":[]}", "records: "},
           row{"{\"records\":{}}", "records: wrong type"},
           row{"{\"records\":[1]}", "records[0]: wrong type"},
           row{"{\"record\":[]}", "record: unknown field"},
           row{"{\"records\":[{\"value\":1}],\"x\":1}", "x: unknown field"},
           row{"{\"records\":[{\"value\":1}],\"records\":[{\"value\":1}]}",
               "records: duplicate field"},
           row{"{\"records\":[{\"value\":1}]} {}", "body: "},
           row{"{\"records\":[{\"value\":1}]", "body: invalid JSON"},
           row{"{\"records\":[{\"value\":1}}", "records[1]: "},
           row{"{\"records\":[{}]}", "records[0]: "},
           row{"{\"records\":[{\"key\":\"k\"}]}", "records[0]: "},
           row{"{\"records\":[{\"value\":1,\"value_base64\":\"\"}]}", "records[0]: "},
           row{"{\"records\":[{\"value\":1},{\"value\":2,\"foo\":3}]}",
               "records[1].foo: unknown field"},
           row{"{\"records\":[{\"value\":1,\"value\":1}]}", "records[0].value: duplicate field"},
           row{"{\"records\":[{\"value\":1,\"key\":1}]}", "records[0].key: wrong type"},
           row{"{\"records\":[{\"value\":1,\"key\":\"\\udc00\"}]}", "records[0].key: invalid JSON"},
           row{"{\"records\":[{\"value\":1,\"headers\":[]}]}", "records[0].headers: wrong type"},
           row{"{\"records\":[{\"value\":1,\"headers\":{\"a\":1}}]}",
               "records[0].headers.a: wrong type"},
           row{"{\"records\":[{\"value\":1,\"headers\":{\"a\":\"1\",\"A\":\"2\"}}]}",
               "records[0].headers: duplicate header \"A\""},
           row{"{\"records\":[{\"value_base64\":\"Zh==\"}]}",
               "records[0].value_base64: expected base64"},
           row{"{\"records\":[{\"value_base64\":\"Zg\"}]}",
               "records[0].value_base64: expected base64"},
           row{"{\"records\":[{\"value\":01}]}", "records[0].value: invalid number"},
           row{R"({"records":[{"value":NaN}]})", "records[0].value: invalid JSON: NaN"},
           row{"{\"records\":[{\"value\":nul}]}", "records[0].value: "},
           row{"{\"records\":[{\"value\":tru e}]}", "records[0].value: "},
           row{"{\"records\":[{\"value\":}]}", "records[0].value: "},
           row{"{\"records\":[{\"value\":[1}]}]}", "records[0].value: "},
           row{"{\"records\":[{\"value\":\"\\ud800\"}]}", "records[0].value: invalid escape"},
           row{"{\"records\":[{\"value\":1},]}", "records[1]: "},
           row{"{\"records\":[{\"value\":1 \"key\":\"k\"}]}", "records[0]"},
           row{"{\"records\":[{\"value\":\"\xff\"}]}", "body: "},
       }) {
    const auto body = test.body;
    const auto expected = test.reason;
    const auto found = reason(body);
    CHECK_MESSAGE(found.find(expected) == 0, body, " -> ", found);
  }
}

TEST_CASE("record batch: values nest as deep as a JSON text of their own") {
  const auto body = [](std::size_t depth) {
    return "{\"records\":[{\"value\":" + std::string(depth, '[') + "1" + std::string(depth, ']') +
           "}]}";
  };
  CHECK(parse(body(1000), 3000).ok());
  const auto deeper = parse(body(1001), 3000);
  REQUIRE_FALSE(deeper.ok());
  CHECK(testing::mentions(deeper.error().detail, {"records[0].value", "1000"}));
  CHECK_FALSE(parse(body(100'000), 1'000'000).ok());
}

TEST_CASE("record batch: a record over the limit is named, and so are too many records") {
  const auto too_large = parse("{\"records\":[{\"value\":1},{\"value\":\"1234567890\"}]}", 11);
  CHECK(too_large.code() == errc::too_large);
  CHECK(testing::mentions(too_large.error().detail, {"records[1]", "12", "11"}));
  CHECK(parse("{\"records\":[{\"value_base64\":\"Zm9vYmFy\"}]}", 6).ok());
  CHECK(parse("{\"records\":[{\"value_base64\":\"Zm9vYmFy\"}]}", 5).code() == errc::too_large);
  CHECK(parse("{\"records\":[{\"value\":123,\"key\":\"abc\",\"headers\":{\"a\":\"b\"}}]}", 8).ok());
  CHECK(parse("{\"records\":[{\"value\":123,\"key\":\"abc\",\"headers\":{\"a\":\"b\"}}]}", 7)
            .code() == errc::too_large);
  CHECK(parse("{\"records\":[{\"value\":1},{\"value\":1}]}", 100, 2).ok());
  CHECK(parse("{\"records\":[{\"value\":1},{\"value\":1},{\"value\":1}]}", 100, 2).code() ==
        errc::too_large);
}

TEST_CASE("record batch: 65 headers are refused") {
  std::string headers;
  for (int i = 0; i < 65; ++i)
    headers += (i == 0 ? "\"h" : ",\"h") + std::to_string(i) + "\":\"\"";
  CHECK(testing::mentions(reason("{\"records\":[{\"value\":1,\"headers\":{" + headers + "}}]}"),
                          {"records[0].headers", "65", "64"}));
}
