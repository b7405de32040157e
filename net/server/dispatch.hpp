#pragma once
// Checks a request and passes it to its handler.

#include "net/http/request.hpp"
#include "net/http/target.hpp"
#include "net/server/exchange.hpp"

#include <optional>
#include <string_view>

namespace cairn::net {

/// The client at the other end of a connection.
struct client_facts {
  std::string address;           ///< set while authentication is on
  std::string certificate_name;  ///< empty: no certificate
  std::int64_t certificate_expires_s = 0;
};

/// Checks the host name and the origin of the request. Runs before all other checks.
[[nodiscard]] std::optional<problem> check_source(exchange& x, const request_head& head);

/// Validates everything except the body: path, method, permission, parameters, media types. Fills
/// in `x.route`, `x.parameters`, `x.body_limit_bytes` and `x.who`.
[[nodiscard]] std::optional<problem> check_request(exchange& x, const request_head& head,
                                                   const request_target& target,
                                                   const client_facts& client);

/// Runs a request that has passed check_request(). `body` is valid only during the call. Answers
/// through `x`, now or later.
void run_request(exchange& x, const request_head& head, std::string_view body);

}  // namespace cairn::net
