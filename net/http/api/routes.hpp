#pragma once

#include "net/http/route.hpp"

#include <vector>

namespace cairn::net {

/// Every route of the HTTP API.
[[nodiscard]] std::span<const route> all_routes();

/// A copy of `routes` in which POST /v1/bulk answers 404.
[[nodiscard]] std::vector<route> with_bulk_refused(std::span<const route> routes);

}  // namespace cairn::net
