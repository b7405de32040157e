// The network may split a message anywhere. The result must not depend on where.
#include "net/http/chunk_decoder.hpp"
#include "net/http/header_scan.hpp"
#include "net/http/request_parser.hpp"
#include "net/http/response_reader.hpp"

#include <doctest/doctest.h>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::net {
namespace {

using packets = std::vector<std::string_view>;

// `read` must give the same result for `bytes` in one, two or three packets.
void check_all_cuts(std::string_view bytes,
                    const std::function<std::string(const packets&)>& read) {
  CAPTURE(bytes);
  const std::string expected = read({bytes});
  for (std::size_t first = 0; first <= bytes.size(); ++first) {
    for (std::size_t second = first; second <= bytes.size(); ++second) {
      CAPTURE(first);
      CAPTURE(second);
      REQUIRE(read({bytes.substr(0, first), bytes.substr(first, second - first),
                    bytes.substr(second)}) == expected);
    }
  }
}

std::string decode(const packets& all, const chunk_limits& limits = {}) {
  chunk_decoder decoder(limits);
  std::string body;
  std::string behind;
  for (std::string_view packet : all) {
    for (auto piece = decoder.take(packet); !piece.empty(); piece = decoder.take(packet))
      body += piece;
    behind += packet;
  }
  if (decoder.has_failed()) return "failed: " + std::string(decoder.failure());
  return (decoder.is_complete() ? "complete: " : "more: ") + body + "|" + behind;
}

std::string read_answer(const packets& all) {
  response_reader reader;
  std::string body;
  std::string behind;
  for (std::string_view packet : all) {
    for (auto piece = reader.take(packet); !piece.empty(); piece = reader.take(packet))
      body += piece;
    behind += packet;
  }
  reader.end_of_input();
  if (reader.has_failed()) return "failed: " + std::string(reader.failure());
  return std::to_string(reader.status()) + (reader.keeps_alive() ? " keep " : " close ") +
         std::string(reader.field("content-type").value_or("")) + " " + body + "|" + behind;
}

// Without the reason of a failure.
std::string outcome(const std::string& result) {
  return result.starts_with("failed: ") ? "failed" : result;
}

TEST_CASE("chunks: packets may end at any byte") {
  struct row {
    std::string_view bytes;
    std::string_view meaning;
  };
  for (const row& test : {
           row{"0\r\n\r\n", "complete: |"},
           row{"0\r\n\r\nGET", "complete: |GET"},
           row{"3\r\nabc\r\n0\r\n\r\n", "complete: abc|"},
           row{"1;a=b;c=\"d e\"\r\na\r\n0a \t;x\r\n0123456789\r\n00;z\r\n\r\n",
               "complete: a0123456789|"},
           row{"2\r\n\r\n\r\n0\r\nA: b\r\nC:\r\n\r\n", "complete: \r\n|"},
           row{"3\r\nabc\r\n0\r\n\r", "more: abc|"},
           row{"\r\n", "failed"},
           row{"-1\r\n", "failed"},
           row{"3 \r\nabc\r\n", "failed"},
           row{"10000000000000000\r\n", "failed"},
           row{"3\nabc\n0\n\n", "failed"},
           row{"3;a\nabc", "failed"},
           row{"3\rabc", "failed"},
           row{"3\r\nabcd\r\n", "failed"},
           row{"3\r\nabc\r0", "failed"},
           row{"0\r\n\n", "failed"},
           row{"0\r\n a: b\r\n\r\n", "failed"},
           row{"0\r\nab\r\n\r\n", "failed"},
           row{"0\r\na: b\n\r\n", "failed"},
           row{"0\r\na: b\r\r\n", "failed"},
           row{"0\r\n\r0", "failed"},
       }) {
    CHECK_MESSAGE(outcome(decode({test.bytes})) == test.meaning, test.bytes);
    check_all_cuts(test.bytes, [](const packets& all) { return decode(all); });
  }
}

TEST_CASE("chunks: the body, its lines and its trailers are bounded") {
  const chunk_limits limits{.body_bytes = 5, .line_bytes = 6, .trailer_bytes = 8};
  CHECK(decode({"5\r\nabcde\r\n0\r\n\r\n"}, limits) == "complete: abcde|");
  CHECK(decode({"3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n"}, limits) == "complete: abcde|");
  CHECK(outcome(decode({"3\r\nabc\r\n3\r\n"}, limits)) == "failed");
  CHECK(decode({"ffffffffffffffff\r\n"}) == "more: |");
  CHECK(decode({"1;abc\r\na\r\n0\r\n\r\n"}, limits) == "complete: a|");
  CHECK(outcome(decode({"1;abcd\r\na"}, limits)) == "failed");
  CHECK(decode({"0\r\nab: cde\r\n\r\n"}, limits) == "complete: |");
  CHECK(outcome(decode({"0\r\nab: cdef\r\n\r\n"}, limits)) == "failed");
}

TEST_CASE("answers: packets may end at any byte") {
  struct row {
    std::string_view bytes;
    std::string_view meaning;
  };
  for (const row& test : {
           row{"HTTP/1.1 200 OK\r\nContent-Type: a/b\r\nContent-Length: 2\r\n\r\nabHTTP",
               "200 keep a/b ab|HTTP"},
           row{"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n0\r\n\r\nx",
               "200 keep  ab|x"},
           row{"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 \r\nContent-Length: 0\r\n\r\n",
               "201 keep  |"},
           row{"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n", "204 close  |"},
           row{"HTTP/1.0 200 OK\r\n\r\nuntil the end", "200 close  until the end|"},
           row{"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab", "failed"},
           row{"HTTP/1.1 200 OK\r\nContent-Length: 3\r\nContent-Length: 3\r\n\r\nabc", "failed"},
           row{"HTTP/2 200 OK\r\n\r\n", "failed"},
           row{"HTTP/1.1 200 OK\r\nno colon\r\n\r\n", "failed"},
       }) {
    CHECK_MESSAGE(outcome(read_answer({test.bytes})) == test.meaning, test.bytes);
    check_all_cuts(test.bytes, read_answer);
  }
}

TEST_CASE("request_parser: whatever passes the scanner is parsed or refused") {
  const gateway_limits limits;
  struct row {
    std::string_view lines;
    std::string_view outcome;  // of the problem's detail, or "keep" and "close"
  };
  for (const row& test : {
           row{"Host: t\r\n", "keep"},
           row{"Host: t\r\nConnection: x, close\r\n", "close"},
           row{"Host: t\r\nConnection: ,\r\nconnection: Upgrade\r\n", "keep"},
           row{"Host: t\r\nConnection: a b\r\n", "Connection"},
           row{"Host: t\r\nTransfer-Encoding: CHUNKED\r\n", "keep"},
           row{"Host: t\r\nTransfer-Encoding:\r\n", "chunked"},
           row{"Host: t\r\nTransfer-Encoding: \"chunked\"\r\n", "chunked"},
           row{"Host: t\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding:\r\n", "duplicate"},
           row{"Host: t\r\nTransfer-Encoding: chunked\r\nContent-Length:\r\n", "both"},
           row{"Host: t\r\nContent-Length:\r\n", "Content-Length"},
           row{"Host\t: t\r\n", "name: value"},
           row{": t\r\n", "name: value"},
       }) {
    const std::string bytes = "GET / HTTP/1.1\r\n" + std::string(test.lines) + "\r\n";
    CAPTURE(bytes);
    header_scanner scanner(limits);
    REQUIRE(scanner.scan(bytes) == header_scanner::state::complete);
    request_head head;
    std::string accept;
    const auto wrong = parse_head(bytes, head, accept);
    const std::string outcome = wrong ? wrong->detail : head.keep_alive ? "keep" : "close";
    CHECK_MESSAGE(outcome.find(test.outcome) != std::string::npos, outcome);
  }
}

}  // namespace
}  // namespace cairn::net
