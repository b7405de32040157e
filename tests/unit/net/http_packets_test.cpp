// The network may split a message anywhere. The result must not depend on where.
#include "net/client/response_reader.hpp"
#include "net/http/request_parser.hpp"
#include "tests/support/parsed_request.hpp"

#include <doctest/doctest.h>
#include <functional>
#include <limits>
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

std::string decode(packets all, const gateway_limits& limits = {},
                   std::uint64_t body_bytes = std::numeric_limits<std::uint64_t>::max()) {
  all.insert(all.begin(), "POST / HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n");
  const testing::parsed_request got(all, limits, body_bytes);
  if (got.parser.has_failed()) return "failed: " + got.parser.failure().detail;
  if (!got.parser.is_complete()) return "more: " + got.body + "|";
  return "complete: " + got.body + "|" + got.unread;
}

// The status and detail of the refusal, or "keep" and "close".
std::string read_request(const packets& all, const gateway_limits& limits = {}) {
  const testing::parsed_request got(all, limits, 100);
  if (got.parser.has_failed()) {
    CHECK(got.parser.failure().close);
    return std::to_string(got.parser.failure().status) + " " + got.parser.failure().detail;
  }
  if (!got.parser.is_complete()) return "more";
  return got.head.keep_alive ? "keep" : "close";
}

void check_request(const std::string& bytes, std::string_view expected,
                   const gateway_limits& limits = {}) {
  const std::string got = read_request({bytes}, limits);
  CHECK_MESSAGE(got.find(expected) != std::string::npos, bytes, " gives ", got);
  check_all_cuts(bytes, [&](const packets& all) { return read_request(all, limits); });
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
           row{"1;a=\"\n\"\r\na\r\n0\r\n\r\n", "failed"},
           row{"1;a=\"\x01\"\r\na\r\n0\r\n\r\n", "failed"},
           row{"1;a=\"\r\na\r\n0\r\n\r\n", "failed"},
           row{"1;a=\"\r\n\"\r\n0\r\n\r\n", "failed"},
           row{"0\r\na: b\r\n c\r\n\r\n", "failed"},
           row{"0\r\nContent-Length: 3\r\n\r\nabc", "failed"},
       }) {
    CHECK_MESSAGE(outcome(decode({test.bytes})) == test.meaning, test.bytes);
    check_all_cuts(test.bytes, [](const packets& all) { return decode(all); });
  }
}

TEST_CASE("chunks: the body, its lines and its trailers are bounded") {
  const gateway_limits limits{.chunk_line_bytes = 6, .trailer_bytes = 8};
  const auto limited = [&](std::string_view bytes) {
    check_all_cuts(bytes, [&](const packets& all) { return decode(all, limits, 5); });
    return outcome(decode({bytes}, limits, 5));
  };
  CHECK(limited("5\r\nabcde\r\n0\r\n\r\n") == "complete: abcde|");
  CHECK(limited("3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n") == "complete: abcde|");
  CHECK(limited("3\r\nabc\r\n3\r\n") == "failed");
  CHECK(decode({"ffffffffffffffff\r\n"}) == "more: |");
  CHECK(limited("1;abc\r\na\r\n1;abc\r\nb\r\n0\r\n\r\n") == "complete: ab|");
  CHECK(limited("1;abcd\r\na") == "failed");
  CHECK(limited("1\r\na\r\n1;abcdefgh") == "failed");
  CHECK(limited("0\r\nab: cde\r\n\r\n") == "complete: |");
  CHECK(limited("0\r\nab: cdef\r\n\r\n") == "failed");
  CHECK(limited("0\r\na:\r\nb:\r\nc:\r\n\r\n") == "failed");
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
           row{"HTTP/1.1 200\r\nContent-Length: 1\r\n\r\na", "200 keep  a|"},
           row{"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nConnection: close\r\n"
               "Content-Type: a/b\r\n\r\n",
               "200 keep  |"},
           row{"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n", "failed"},
           row{"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip\r\n\r\nabc", "failed"},
           row{"HTTP/1.1 200 OK\r\nContent-Length: 1, 1\r\n\r\na", "failed"},
           row{"HTTP/1.1 099 Odd\r\n\r\n", "failed"},
           row{"HTTP/1.1 100 Continue\r\n\r\n", "failed"},
           row{"HTTP/2 200 OK\r\n\r\n", "failed"},
           row{"HTTP/1.1 200 OK\r\nno colon\r\n\r\n", "failed"},
       }) {
    CHECK_MESSAGE(outcome(read_answer({test.bytes})) == test.meaning, test.bytes);
    check_all_cuts(test.bytes, read_answer);
  }
}

TEST_CASE("answers: a line without an end fails before the connection closes") {
  const std::string endless(70'000, 'x');
  for (std::string_view start : {"HTTP/1.1 200 ", "HTTP/1.1 200 OK\r\nA: ",
                                 "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1;",
                                 "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA: "}) {
    response_reader reader;
    std::string_view rest = endless;
    CHECK(reader.take(start).empty());
    CHECK_FALSE(reader.has_failed());
    CHECK(reader.take(rest).empty());
    CHECK(reader.has_failed());
  }
}

TEST_CASE("request_parser: fields that could mean two things are refused") {
  struct row {
    std::string_view lines;
    std::string_view outcome;  // of the problem's detail, or "keep" and "close"
  };
  for (const row& test : {
           row{"Host: t\r\n", "keep"},
           row{"Host: t\r\nConnection: x, close\r\n", "close"},
           row{"Host: t\r\nConnection: ,\r\nconnection: Upgrade\r\n", "keep"},
           row{"Host: t\r\nConnection: a b\r\n", "Connection"},
           row{"Host: t\r\nProxy-Connection: close\r\n", "keep"},
           row{"Host: t\r\nTransfer-Encoding: CHUNKED\r\n", "keep"},
           row{"Host: t\r\nTransfer-Encoding:\r\n", "chunked"},
           row{"Host: t\r\nTransfer-Encoding: \"chunked\"\r\n", "chunked"},
           row{"Host: t\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding:\r\n", "duplicate"},
           row{"Host: t\r\nTransfer-Encoding: chunked\r\nContent-Length:\r\n", "both"},
           row{"Host: t\r\nContent-Length:\r\n", "Content-Length"},
           row{"Host\t: t\r\n", "name: value"},
           row{": t\r\n", "name: value"},
           row{"", "400 missing Host"},
           row{"Host: t\r\nHost: t\r\n", "400 duplicate header Host"},
           row{"Content-Length: 1\r\nContent-Length: 1\r\n", "400 duplicate header Content-Length"},
           row{"Content-Length: 1\r\nContent-Length: 2\r\n", "400 duplicate header Content-Length"},
           row{"Host: t\r\nContent-Length: 1, 1\r\n", "400 invalid Content-Length"},
           row{"Host: t\r\nTransfer-Encoding: gzip, chunked\r\n", "501"},
           row{"Host: t\r\nTransfer-Encoding: gzip\r\nContent-Length: 1\r\n", "both"},
           row{"Host: t\r\nContent-Length: 1\r\nTransfer-Encoding: gzip\r\n", "both"},
           row{"Host: t\r\nA: b\r\n c\r\n", "400 folded"},
           row{"Host: t\r\nContent-Length:\r\n 1\r\n", "400 folded"},
           row{"Host: t\r\nA:\r\n\t\r\n", "400 folded"},
           row{" Host: t\r\n", "400 folded"},
           row{"Host: t\r\n\rA: b\r\n", "400 CR without LF"},
           row{"Host: t\r\n\n", "400 LF without CR"},
       }) {
    check_request("GET / HTTP/1.1\r\n" + std::string(test.lines) + "\r\n0\r\n\r\n", test.outcome);
  }
}

TEST_CASE("request_parser: a wrong request line is refused as soon as it ends") {
  check_request("GET /\xc3\xa4 HTTP/1.1\r\n", "400 the URL has non-ASCII");
  check_request("GET /a#b HTTP/1.1\r\n", "400 the URL has the character '#'");
  check_request("GET /a\tb HTTP/1.1\r\n", "400 the URL has a tab");
  check_request("GET / HTTP\r\n", "400 the request line has no valid HTTP version");
  check_request("GET / HTTP/1.10\r\n", "400 the request line has no valid HTTP version");
  check_request("GET / HTTP/2.0\r\n", "505");
  check_request("GET / HTTP/1.1\n", "400 LF without CR");
  check_request("G(T / HTTP/1.1\r\n", "400 the method");
  check_request("G(T \x01", "400 control character 0x01");
}

TEST_CASE("request_parser: HTTP/1.0 has no chunks, and trailers do not close the connection") {
  check_request("POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", "400 Transfer");
  check_request(
      "POST / HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nConnection: "
      "close\r\n\r\n",
      "keep");
}

TEST_CASE("request_parser: each limit of the head holds to the byte") {
  const gateway_limits limits{.target_bytes = 4, .header_bytes = 16, .header_fields = 2};
  check_request("GET /abc HTTP/1.0\r\n\r\n", "close", limits);
  check_request("GET /abcd HTTP/1.0\r\n\r\n", "414", limits);
  check_request("GET /" + std::string(50, 'a'), "414", limits);
  check_request(std::string(32, 'A') + " /abc HTTP/1.0\r\n\r\n", "close", limits);
  check_request(std::string(33, 'A') + " / HTTP/1.0\r\n\r\n", "501", limits);
  check_request("GET / HTTP/1.0\r\nA: 123456789\r\n\r\n", "close", limits);
  check_request("GET / HTTP/1.0\r\nA: 1234567890\r\n\r\n", "431 the headers", limits);
  check_request("GET / HTTP/1.0\r\nA: 12345678901234", "431 the headers", limits);
  check_request("GET / HTTP/1.0\r\nA:\r\nB:\r\n\r\n", "close", limits);
  check_request("GET / HTTP/1.0\r\nA:\r\nB:\r\nC:\r\n\r\n", "431 there are more than 2", limits);
}

TEST_CASE("request_parser: a head that moves between packets keeps its fields") {
  const gateway_limits limits;
  const std::string_view bytes = "PUT /a HTTP/1.1\r\nHost: t\r\nContent-Length:  2 \r\n\r\nabnext";
  const auto read = [&](const packets& all) {
    const testing::parsed_request got(all, limits, 0);
    std::string seen = std::string(got.head.method_text) + " " + std::string(got.head.target);
    for (const header_field& field : got.head.fields)
      seen.append(" ").append(field.name).append("=").append(field.value);
    return seen + " " + got.body + "|" + got.unread;
  };
  CHECK(read({bytes}) == "PUT /a Host=t Content-Length=2 ab|next");
  check_all_cuts(bytes, read);
}

}  // namespace
}  // namespace cairn::net
