// What a client sends: a head, and a body in chunks if it says so. Cutting the bytes anywhere must
// not change the result; a head that passes has no line ends and no control characters
// left in it; a path that matches is in the table of routes.
#include "net/http/accept.hpp"
#include "net/http/chunk_decoder.hpp"
#include "net/http/header_scan.hpp"
#include "net/http/query.hpp"
#include "net/http/request_parser.hpp"
#include "net/http/router.hpp"
#include "net/http/target.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace http_request_fuzzer {

using namespace cairn;
using namespace cairn::net;

constexpr std::uint64_t k_body_bytes = 4096;

/// Scans `bytes` in two pieces.
header_scanner::state scan_cut(header_scanner& scanner, std::string_view bytes, std::size_t cut) {
  const auto first = scanner.scan(bytes.substr(0, cut));
  return first == header_scanner::state::need_more ? scanner.scan(bytes) : first;
}

void check_text(std::string_view text) {
  for (const char c : text) {
    CAIRN_CHECK(c == '\t' || (static_cast<unsigned char>(c) >= 0x20 && c != 0x7f),
                "a control character has passed");
  }
}

void check_routing(const request_head& head) {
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

/// Decodes a chunked body that comes in packets of this many bytes. Nothing if it is not complete.
std::optional<std::string> decode_body(std::string_view body, std::size_t packet_bytes) {
  chunk_decoder decoder(chunk_limits{.body_bytes = k_body_bytes});
  std::string out;
  for (; !body.empty(); body.remove_prefix(std::min(packet_bytes, body.size()))) {
    std::string_view rest = body.substr(0, packet_bytes);
    for (auto piece = decoder.take(rest); !piece.empty(); piece = decoder.take(rest))
      out += piece;
    CAIRN_CHECK(rest.empty() || decoder.is_complete() || decoder.has_failed(), "bytes are left");
  }
  CAIRN_CHECK(out.size() <= k_body_bytes, "a body of {} bytes has passed", out.size());
  if (!decoder.is_complete()) return std::nullopt;
  return out;
}

extern "C" int http_request_fuzz(const std::uint8_t* data, std::size_t size) {
  static const gateway_limits limits;
  if (size == 0) return 0;
  // The first byte says where the input is cut.
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::size_t cut = bytes.size() * data[0] / 255;
  header_scanner whole(limits);
  header_scanner pieces(limits);
  const auto state = whole.scan(bytes);
  CAIRN_CHECK(scan_cut(pieces, bytes, cut) == state, "cut at {}, the head is another", cut);
  if (state != header_scanner::state::complete) return 0;
  CAIRN_CHECK(whole.head_bytes() == pieces.head_bytes(), "cut at {}, the head ends elsewhere", cut);

  const std::string_view head_bytes = bytes.substr(0, whole.head_bytes());
  request_head head;
  std::string accept;
  if (parse_head(head_bytes, head, accept)) return 0;
  check_text(head.target);
  for (const header_field& field : head.fields) {
    check_text(field.name);
    check_text(field.value);
  }
  CAIRN_CHECK(!(head.chunked && head.content_length), "two lengths have passed");
  check_routing(head);
  if (head.chunked) {
    const std::string_view body = bytes.substr(head_bytes.size());
    CAIRN_CHECK(decode_body(body, body.size()) == decode_body(body, 1),
                "in packets of one byte, the body differs");
  }
  return 0;
}

}  // namespace http_request_fuzzer
