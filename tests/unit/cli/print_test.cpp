#include "apps/cairn/read/record_printer.hpp"
#include "net/client/record_json.hpp"

#include <array>
#include <doctest/doctest.h>
#include <string>
#include <unistd.h>
#include <vector>

using namespace cairn;
using namespace cairn::cli;

namespace {

const std::vector<std::string> k_objects{
    R"({"offset":0,"timestamp":"t","value":{"a": 1}})",
    R"({"offset":1,"timestamp":"t","value":"two \"lines\"\n"})",
    R"({"offset":2,"timestamp":"t","value_base64":"AP8="})",
};

// The output for these objects. It must fit the buffer of a pipe.
std::string printed(print_format format, const std::vector<std::string>& objects) {
  std::array<int, 2> ends{};
  REQUIRE(::pipe(ends.data()) == 0);
  {
    output out(ends[1]);
    record_printer printer(format, out);
    for (const auto& object : objects) {
      net::stored_record record;
      CHECK(net::parse_record_object(object, record).ok());
      printer.print(record);
    }
    printer.finish();
  }
  ::close(ends[1]);
  std::string text(10'000, '\0');
  const auto got = ::read(ends[0], text.data(), text.size());
  ::close(ends[0]);
  text.resize(static_cast<std::size_t>(got));
  return text;
}

}  // namespace

TEST_CASE("printing: ndjson is what the node sent, json is one array of it") {
  CHECK(printed(print_format::ndjson, k_objects) ==
        k_objects[0] + "\n" + k_objects[1] + "\n" + k_objects[2] + "\n");
  CHECK(printed(print_format::json, k_objects) ==
        "[\n" + k_objects[0] + ",\n" + k_objects[1] + ",\n" + k_objects[2] + "\n]\n");
  CHECK(printed(print_format::json, {}) == "[]\n");
}

TEST_CASE("printing: raw gives the values alone, text unwraps JSON strings too") {
  const std::string bytes("\0\xff\n", 3);
  CHECK(printed(print_format::raw, k_objects) == "{\"a\": 1}\n\"two \\\"lines\\\"\\n\"\n" + bytes);
  CHECK(printed(print_format::text, k_objects) == "{\"a\": 1}\ntwo \"lines\"\n\n" + bytes);
}

TEST_CASE("record object: its parts are found in any order, and anything else is an error") {
  net::stored_record record;
  REQUIRE(net::parse_record_object(R"({"value":{"a": [1, "}"]} ,"offset":18446744073709551615})",
                                   record)
              .ok());
  CHECK(record.offset == 18446744073709551615U);
  CHECK(record.value == R"({"a": [1, "}"]})");
  REQUIRE(net::parse_record_object(R"({"offset":1,"value": 1e999 })", record).ok());
  CHECK(record.value == "1e999");
  for (const std::string_view bad : {"", "1", "{}", R"({"value":1})", R"({"offset":-1})",
                                     "{\"offset\":1", R"({"offset":0,"value_base64":"!"})"}) {
    CHECK_MESSAGE(net::parse_record_object(bad, record).code() == errc::corruption, bad);
  }
}

TEST_CASE("record object: bytes of any length, key and headers come back") {
  for (std::size_t size = 0; size < 5; ++size) {
    const net::client_record sent{
        std::string(size, '\xff'), false, "k\"", {{"a", "1"}, {"b", "\n"}}};
    net::stored_record got;
    REQUIRE(net::parse_record_object(net::to_record_object(sent)->insert(1, "\"offset\":0,"), got)
                .ok());
    CHECK((got.value == sent.value && !got.is_json && got.key == sent.key &&
           got.headers == sent.headers));
  }
}

TEST_CASE("page of records: its parts are found in any order, and anything else is an error") {
  std::vector<std::string> taken;
  const auto take = [&](std::string_view object) {
    taken.emplace_back(object);
    return true;
  };
  std::uint64_t position = 0;
  std::optional<std::uint64_t> end;
  std::uint64_t expired = 0;
  std::string next;
  REQUIRE(net::parse_log_page(
      R"({"expired_before":2,"end_position":9,"records":[{"a":1} ,{}],"next_position":4})", take,
      position, end, &expired));
  CHECK(taken == std::vector<std::string>{R"({"a":1})", "{}"});
  CHECK((position == 4 && end == 9U && expired == 2));
  REQUIRE(
      net::parse_last_page(R"({"next":"b","next_position":5,"records":[]})", take, position, next));
  CHECK((position == 5 && next == "b"));
  for (const std::string_view bad :
       {"", "[]", R"({"records":[]})", R"({"next_position":1,"end_position":1})",
        R"({"records":[],"records":[],"next_position":1,"end_position":1})",
        R"({"a":1,"records":[{M]})"}) {
    CHECK_MESSAGE(!net::parse_log_page(bad, take, position, end), bad);
    CHECK_MESSAGE(!net::parse_last_page(bad, take, position, next), bad);
  }
}
