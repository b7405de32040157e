// What a node, or something that is not one, answers to a client. Cutting the bytes anywhere must
// not change the result. The bytes are also read as the body of a pull, and as pages.
#include "net/client/lease_json.hpp"
#include "net/client/record_json.hpp"
#include "net/client/response_reader.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace http_response_fuzzer {

using namespace cairn;
using namespace cairn::net;

struct seen_answer {
  bool complete = false;
  unsigned status = 0;
  std::string content_type;
  std::string body;
  std::size_t left_bytes = 0;
  bool operator==(const seen_answer&) const = default;
};

seen_answer read(std::string_view bytes, std::size_t packet_bytes) {
  response_reader reader;
  seen_answer seen;
  for (; !bytes.empty(); bytes.remove_prefix(std::min(packet_bytes, bytes.size()))) {
    std::string_view rest = bytes.substr(0, packet_bytes);
    for (auto piece = reader.take(rest); !piece.empty(); piece = reader.take(rest))
      seen.body += piece;
    CAIRN_CHECK(rest.empty() || reader.is_complete() || reader.has_failed(), "bytes are left");
    if (reader.is_complete()) seen.left_bytes += rest.size();
  }
  reader.end_of_input();
  CAIRN_CHECK(reader.is_complete() != reader.has_failed(), "an answer must end one way");
  if (reader.has_failed()) return {};
  seen.complete = true;
  seen.status = reader.status();
  seen.content_type = reader.field("content-type").value_or("");
  return seen;
}

extern "C" int http_response_fuzz(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  CAIRN_CHECK(read(bytes, bytes.size()) == read(bytes, 1),
              "in packets of one byte, the answer differs");
  for (const lease& one : parse_leases(bytes).value_or(std::vector<lease>()))
    CAIRN_CHECK(!one.id.empty() && !one.records.empty(), "a lease is empty");
  std::uint64_t position = 0;
  std::string next;
  const auto take = [](std::string_view object) { return object.size() > 2; };
  static_cast<void>(parse_last_page(bytes, take, position, next));
  std::optional<std::uint64_t> end;
  std::uint64_t expired = 0;
  static_cast<void>(parse_log_page(bytes, take, position, end, &expired));
  return 0;
}

}  // namespace http_response_fuzzer
