#pragma once
// The checks of `cairn doctor`. They block, and add findings to `into`. A node that cannot be
// checked is a problem, because scripts take "no problems" as permission to restart a node.

#include "net/client/log_client.hpp"
#include "net/explain/explain.hpp"

#include <boost/json/object.hpp>

namespace cairn::console {

/// The limit of the alert CairnDiskSlow. The alert uses recent syncs; the doctor has only the mean.
inline constexpr std::uint64_t k_slow_sync_ms = 100;
/// As in the alert CairnDiskFull.
inline constexpr std::uint64_t k_free_bytes_min = 1'000'000'000;

/// Asks `client`, which was opened with `options`, and then each member. With `only_node`, the
/// other members' own checks are left out. Changes nothing.
/// invalid_argument: `only_node` is not a member. Otherwise the errors of `client`.
[[nodiscard]] status check_cluster(net::log_client& client, const net::client_options& options,
                                   const std::string& only_node, std::vector<finding>& into);

/// Checks the addresses that Kafka clients are told. `members` are those of GET /v1/cluster.
/// Connects to nothing, and adds nothing if no member has a Kafka port.
void check_kafka_addresses(const std::vector<boost::json::object>& members,
                           std::vector<finding>& into);

/// Checks a data directory, or a directory that will become one, and its disk. Writes to a
/// temporary file there; a node may be running. invalid_argument: not a directory.
[[nodiscard]] status check_directory(const std::string& path, std::vector<finding>& into);

}  // namespace cairn::console
