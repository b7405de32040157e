#pragma once
// Log lines about requests: kind, outcome and id. They never contain a body, key, header value or
// query. From the path they show only the route and the name of an existing stream.

#include "net/http/exchange.hpp"

#include <chrono>
#include <string>

namespace cairn::net {

/// True if log_answer() would log a line. Cheap enough to call for every request.
[[nodiscard]] bool wants_line(const exchange& x);

/// Logs a response at level debug. Logs 5xx and 429 as rate-limited warnings, except for probes and
/// unsupported features. `took`: time since the request head arrived. `client`: the client's
/// address.
void log_answer(exchange& x, const std::string& client, std::chrono::nanoseconds took);

/// Logs a request with invalid framing at level info, rate-limited.
void log_refusal(exchange& x, const std::string& client, const problem& what);

}  // namespace cairn::net
