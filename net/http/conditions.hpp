#pragma once
// The conditions in the headers of a request that changes something. Each one is passed on to the
// command, is known to hold, or is refused. A route takes only those that its traits name, so a new
// route ignores none. The rules are in docs/reference/appends.md.

#include "net/http/exchange.hpp"

namespace cairn::net {

/// True for Cairn-Expected-Offset and Cairn-Expected-Stream-Id.
[[nodiscard]] bool is_stream_condition(std::string_view name);

/// Sets `x.expected` and `x.only_if`. The problem is a 400 that names the header.
/// @pre The route's check has passed.
[[nodiscard]] std::optional<problem> take_conditions(exchange& x, const request_head& head);

}  // namespace cairn::net
