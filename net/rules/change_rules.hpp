#pragma once
// Rules for membership changes and leadership transfers.

#include "net/backend.hpp"
#include "storage/base/result.hpp"

namespace cairn::net {

/// invalid_argument names `field`.
[[nodiscard]] status check_node_id(std::string_view field, std::string_view text);

/// invalid_argument names the field: `id`, `node` or `peer`.
[[nodiscard]] status check_cluster_change(const cluster_change& change);

}  // namespace cairn::net
