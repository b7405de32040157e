#pragma once
// The check of membership changes that HTTP and gRPC share.

#include "net/backend.hpp"
#include "storage/base/result.hpp"

namespace cairn::net {

/// invalid_argument names the field: `id`, `node` or `peer`.
[[nodiscard]] status check_cluster_change(const cluster_change& change);

}  // namespace cairn::net
