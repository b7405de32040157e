#pragma once
// Divides the process's file descriptors. Clients come last: refusing a client is better than a log
// that cannot open its next file.

#include "apps/config/node_config.hpp"
#include "storage/base/result.hpp"

#include <cstdint>

namespace cairn::apps {

/// A node does not start with fewer.
inline constexpr std::uint64_t k_open_files_min = 192;

/// Reduces the limits for open segments, tables, webhooks and clients in `config` to fit
/// `open_files_max` descriptors. unavailable: fewer than k_open_files_min.
[[nodiscard]] status fit_to_open_files(node_config& config, std::uint64_t open_files_max);

}  // namespace cairn::apps
