#pragma once
// HTTP/1.1 on a port of the gateway.

#include "net/http/route.hpp"
#include "net/http/web_access.hpp"
#include "net/loop/gateway.hpp"

namespace cairn::net {

/// Registers the cairn_http_* metrics. `routes` and `registry` outlive the gateway.
[[nodiscard]] protocol_maker http_protocol(std::span<const route> routes, web_access_config web,
                                           prometheus::Registry& registry);

}  // namespace cairn::net
