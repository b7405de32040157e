#pragma once
// The handlers of the Durable Streams protocol (docs/reference/durable_streams.md), for the route
// table.

#include "net/http/exchange.hpp"

namespace cairn::net {

std::optional<problem> check_durable_read(exchange& x, check_input& in);
void run_durable_read(exchange& x, const request_head& head, std::string_view body);
std::optional<problem> check_durable_write(exchange& x, check_input& in);
void run_durable_write(exchange& x, const request_head& head, std::string_view body);
void run_durable_delete(exchange& x, const request_head& head, std::string_view body);

}  // namespace cairn::net
