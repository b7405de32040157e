// Recognizes clients that have chosen the wrong port or scheme, by their first bytes. Thread-safe.
#pragma once

#include <string>
#include <string_view>

namespace cairn::net {

inline constexpr std::string_view k_unexpected_tls = "the client uses TLS, but this port does not";

[[nodiscard]] bool starts_like_tls(std::string_view bytes);
/// True for a word in capitals, as in HTTP/1 and in a node's hello. False for HTTP/2.
[[nodiscard]] bool starts_like_http(std::string_view bytes);

/// A whole HTTP response that ends its connection. `port`: such as "Kafka". `http_url` may be
/// empty.
[[nodiscard]] std::string wrong_port_answer(std::string_view port, std::string_view http_url);

}  // namespace cairn::net
