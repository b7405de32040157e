// What a client sends: a head, and a body if it says so. Cutting the bytes anywhere must
// not change the result; a head that passes has no line ends and no control characters
// left in it; a path that matches is in the table of routes.
#include "net/http/accept.hpp"
#include "net/http/api/event_id.hpp"
#include "net/http/cloud_event.hpp"
#include "net/http/hints.hpp"
#include "net/http/query.hpp"
#include "net/http/router.hpp"
#include "net/http/target.hpp"
#include "net/service/last_records.hpp"
#include "storage/base/check.hpp"
#include "storage/base/text.hpp"
#include "tests/support/parsed_request.hpp"

#include <array>
#include <cstdint>
#include <fmt/format.h>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace http_request_fuzzer {

using namespace cairn;
using namespace cairn::net;

constexpr std::uint64_t k_body_bytes = 4096;

void check_text(std::string_view text) {
  for (const char c : text) {
    CAIRN_CHECK(c == '\t' || (static_cast<unsigned char>(c) >= 0x20 && c != 0x7f),
                "a control character has passed");
  }
}

void check_routing(const request_head& head) {
  for (const event_attribute& one : event_attributes(head))
    CAIRN_CHECK(one.name.starts_with("ce-"), "another header was taken for an attribute");
  static_cast<void>(hint_for_path(head.target));
  request_target target;
  if (parse_target(head.target, target)) return;
  if (const auto match = match_path("/v1/streams/{stream}/records", target)) {
    CAIRN_CHECK(match->stream == target.segments[2], "another segment was taken for the stream");
  }
  query_reader query;
  if (!query.parse(target.query)) {
    std::uint64_t number = 7;
    static_cast<void>(query.take_number("limit", 1, 10, number));
    CAIRN_CHECK(number >= 1 && number <= 10, "the number {} has passed", number);
    static_cast<void>(query.refuse_unknown());
  }
  constexpr std::array<std::string_view, 3> offers{"application/json", "application/x-ndjson",
                                                   "text/event-stream"};
  const auto chosen = negotiate(head.accept, offers);
  CAIRN_CHECK(!chosen || *chosen < offers.size(), "an offer that nobody made");
}

/// All that the gateway would act on.
std::string outcome_of(const testing::parsed_request& got) {
  if (got.parser.has_failed()) return to_json(got.parser.failure(), write_outcome::not_a_write);
  if (!got.has_head) return "more";
  std::string seen = fmt::format("{} {} {} {}\n", got.head.method_text, got.head.target,
                                 got.parser.head_bytes(), got.parser.is_complete());
  for (const header_field& field : got.head.fields)
    seen += fmt::format("{}: {}\n", field.name, field.value);
  return fmt::format("{}{} {}", seen, got.unread.size(), got.body);
}

void check_request(std::string_view bytes, std::size_t cut, const gateway_limits& limits) {
  const testing::parsed_request whole({bytes}, limits, k_body_bytes);
  const std::string expected = outcome_of(whole);
  const testing::parsed_request halves({bytes.substr(0, cut), bytes.substr(cut)}, limits,
                                       k_body_bytes);
  CAIRN_CHECK(outcome_of(halves) == expected, "cut at {}, the request is another", cut);
  std::vector<std::string_view> single_bytes;
  for (std::size_t i = 0; i < bytes.size(); ++i)
    single_bytes.push_back(bytes.substr(i, 1));
  CAIRN_CHECK(outcome_of(testing::parsed_request(single_bytes, limits, k_body_bytes)) == expected,
              "in packets of one byte, the request is another");
  if (!whole.has_head) return;

  const request_head& head = whole.head;
  check_text(head.target);
  std::optional<std::uint64_t> length;
  bool has_coding = false;
  for (const header_field& field : head.fields) {
    check_text(field.name);
    check_text(field.value);
    if (iequals(field.name, "Content-Length")) length = parse_exact_u64(field.value);
    has_coding |= iequals(field.name, "Transfer-Encoding");
  }
  CAIRN_CHECK(!(head.chunked && head.content_length), "two lengths have passed");
  CAIRN_CHECK(head.chunked == has_coding && head.content_length == length,
              "the framing is not what the fields say");
  CAIRN_CHECK(whole.body.size() <= head.content_length.value_or(head.chunked ? k_body_bytes : 0),
              "a body of {} bytes has passed", whole.body.size());
  check_routing(head);
  for (const header_field& field : head.fields) {  // as the prefix and the `after` of last records
    last_query query{std::string(field.name)};
    if (place_last(query, field.value) || !query.position) continue;
    last_query again{query.prefix};
    const auto wrong = place_last(again, next_of_last(*query.position, query.after));
    CAIRN_CHECK(!wrong && again == query, "a page of last records has changed its place");
  }
  if (const auto place = parse_event_id(head.last_event_id.value_or("")))
    CAIRN_CHECK(parse_event_id(event_id_of(*place)) == place, "an event id has changed its place");
}

extern "C" int http_request_fuzz(const std::uint8_t* data, std::size_t size) {
  static const gateway_limits usual;
  static const gateway_limits tight{.target_bytes = 40,
                                    .header_bytes = 120,
                                    .header_fields = 5,
                                    .chunk_line_bytes = 12,
                                    .trailer_bytes = 20};
  if (size == 0) return 0;
  // The first byte says where the input is cut.
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::size_t cut = bytes.size() * data[0] / 255;
  check_request(bytes, cut, usual);
  check_request(bytes, cut, tight);
  return 0;
}

}  // namespace http_request_fuzzer
