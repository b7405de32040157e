#pragma once

#include "net/http/route.hpp"

namespace cairn::net {

/// Every route of the HTTP API.
[[nodiscard]] std::span<const route> all_routes();

}  // namespace cairn::net
