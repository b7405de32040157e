#pragma once
// Gives packets to a request_parser as a connection does, and keeps what comes out.

#include "net/http/request_parser.hpp"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::testing {

class parsed_request {
public:
  parsed_request(const std::vector<std::string_view>& packets, const net::gateway_limits& limits,
                 std::uint64_t chunks_bytes)
      : parser(limits) {
    parser.limit_chunks(chunks_bytes);
    for (const std::string_view packet : packets) {
      if (parser.has_failed()) return;
      unread += packet;
      if (!has_head) read_head();
      if (has_head) read_body();
    }
  }

  net::request_parser parser;
  bool has_head = false;
  net::request_head head;
  std::string body;
  std::string unread;

private:
  void read_head() {
    // A new block of the exact size, so that a sanitizer sees old views and reads past the end.
    head_memory_ = std::vector<char>(unread.begin(), unread.end());
    has_head = parser.read_head({head_memory_.data(), head_memory_.size()}, head);
    if (has_head) unread.erase(0, parser.head_bytes());
  }

  void read_body() {
    const std::vector<char> block(unread.begin(), unread.end());
    std::string_view rest(block.data(), block.size());
    for (auto piece = parser.take_body(rest); !piece.empty(); piece = parser.take_body(rest))
      body += piece;
    unread = rest;
  }

  std::vector<char> head_memory_;
};

}  // namespace cairn::testing
