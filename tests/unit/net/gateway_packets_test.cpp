// The network may cut a request anywhere: the answer must be the same as to one packet.
#include "tests/unit/net/gateway_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <optional>
#include <vector>

namespace cairn::testing {
namespace {

std::string chunked(std::string_view body) {
  return fmt::format(
      "POST {} HTTP/1.1\r\nHost: t\r\nContent-Type: text/plain\r\nTransfer-Encoding: "
      "chunked\r\n\r\n{}",
      k_records, body);
}

std::string sized(std::string_view lines, std::string_view body) {
  return fmt::format("POST {} HTTP/1.1\r\nHost: t\r\nContent-Type: text/plain\r\n{}\r\n{}",
                     k_records, lines, body);
}

// Sends pieces so that the gateway reads each by itself. It has one thread here, which serves its
// connections in the order in which they became readable: once `other` has its answer, the piece
// before it has been read.
class piecewise_client {
public:
  explicit piecewise_client(const gateway_fixture& f) : f_(f), other_(f.connect()) {}

  // What the client sees of the answer. Cuts are in rising order; the connection ends with it.
  std::string ask(std::string_view request, std::initializer_list<std::size_t> cuts) {
    if (!client_) client_.emplace(f_.connect());
    std::size_t begin = 0;
    for (const std::size_t cut : cuts) {
      client_->send(request.substr(begin, cut - begin));
      REQUIRE(other_.get("/livez").status == 200);
      begin = cut;
    }
    client_->send(request.substr(begin));
    const auto answer = client_->receive();
    if (answer.header("connection") == "close") client_.reset();
    if (answer.status == 201) return "201 " + f_.node.values().back();
    const auto detail = answer.body.find("\"detail\"");
    return fmt::format("{} {} {}", answer.status, answer.header("connection"),
                       answer.body.substr(detail, answer.body.find("\",", detail) - detail));
  }

private:
  const gateway_fixture& f_;
  std::optional<raw_client> client_;
  raw_client other_;
};

TEST_CASE("gateway: a request cut at any byte is answered as in one packet") {
  gateway_fixture f;
  piecewise_client client(f);
  const std::vector<std::string> requests{
      chunked("0\r\n\r\n"),
      chunked("3\r\nabc\r\n0\r\n\r\n"),
      chunked("1;a=b;c=\"d e\"\r\na\r\n00A \t;x\r\n0123456789\r\n0;last\r\nA: b\r\nC:\r\n\r\n"),
      chunked("3\r\nabcd\r\n0\r\n\r\n"),
      chunked("3\nabc\n0\n\n"),
      chunked("0\r\n\n"),
      chunked("0\r\nA\r\n\r\n"),
      chunked("0\r\n b: c\r\n\r\n"),
      chunked("x\r\n\r\n"),
      chunked("fffffff\r\n"),
      sized("Content-Length: 3\r\nA: b\r\n", "abc"),
      sized("Content-Length: 3\r\nTransfer-Encoding: chunked\r\n", "0\r\n\r\n"),
      sized("Content-Length: 3\r\nContent-Length: 3\r\n", "abc"),
      sized("Transfer-Encoding: gzip\r\n", ""),
      "\r\n\r\nGET /v1/streams/default/records/99?x HTTP/1.1\r\nHost: t\r\n\r\n",
      "GET /livez HTTP/1.1\r\nHost: t\nA: b\r\n\r\n",
      "GET /v1/none HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
      "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  };
  for (const std::string& request : requests) {
    CAPTURE(request);
    const std::string at_once = client.ask(request, {});
    for (std::size_t cut = 1; cut < request.size(); ++cut) {
      CAPTURE(cut);
      REQUIRE(client.ask(request, {cut}) == at_once);
    }
  }
}

TEST_CASE("gateway: a chunked body cut at any two bytes is answered as in one packet") {
  gateway_fixture f;
  piecewise_client client(f);
  for (const std::string_view body :
       {"0\r\n\r\n", "0\r\nA: b\r\n\r\n", "1\r\na\r\n0\r\n\r\n", "2;a\r\nab\r\n0\r\n\n"}) {
    const std::string request = chunked(body);
    CAPTURE(request);
    const std::string at_once = client.ask(request, {});
    for (std::size_t first = request.size() - body.size(); first < request.size(); ++first) {
      for (std::size_t second = first + 1; second < request.size(); ++second) {
        CAPTURE(first);
        CAPTURE(second);
        REQUIRE(client.ask(request, {first, second}) == at_once);
      }
    }
  }
}

}  // namespace
}  // namespace cairn::testing
