#pragma once
// The routes under /v1/logs, for clients of the first release (UPGRADING.md). They run today's
// handlers on the stream with the log's name.

#include "net/http/route.hpp"

namespace cairn::net {

/// all_routes(), followed by those of the first release. Valid until the program ends.
[[nodiscard]] std::span<const route> routes_of_all_releases();

}  // namespace cairn::net
