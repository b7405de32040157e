#include "net/text/wrong_port.hpp"

#include "net/text/json_out.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace cairn::net {

bool starts_like_tls(std::string_view bytes) {
  return bytes.starts_with("\x16\x03");
}

bool starts_like_http(std::string_view bytes) {
  return bytes.size() >= 3 && !bytes.starts_with("PRI") &&
         std::ranges::all_of(bytes.substr(0, 3), [](char c) { return c >= 'A' && c <= 'Z'; });
}

std::string wrong_port_answer(std::string_view port, std::string_view http_url) {
  std::string body = R"({"type":"urn:cairn:problem:wrong-port","title":"Bad Request","status":400)"
                     R"(,"code":"wrong-port","outcome":"rejected","detail":)";
  append_json_string(
      body, fmt::format("this is the {} port, not the node's HTTP port; HTTP is at {}", port,
                        http_url.empty() ? "the address of --http" : http_url));
  body += "}\n";
  return fmt::format(
      "HTTP/1.1 400 Bad Request\r\nContent-Type: application/problem+json\r\n"
      "Content-Length: {}\r\nConnection: close\r\n\r\n{}",
      body.size(), body);
}

}  // namespace cairn::net
