#pragma once
// Starts a node's links to other nodes.

#include "apps/cairnd/node_security.hpp"
#include "apps/config/node_config.hpp"
#include "apps/metrics/node_metrics.hpp"
#include "apps/node/data_directory.hpp"
#include "apps/peer/peer_hub.hpp"
#include "storage/base/latest.hpp"

#include <atomic>

namespace cairn::apps {

/// `cluster_version` and `http_url` outlive the hub. Errors as make_peer_hub().
[[nodiscard]] result<std::unique_ptr<node_peer_hub>> start_hub(
    const node_config& config, const data_directory& data,
    std::shared_ptr<const latest<std::string>> cluster_id, std::shared_ptr<node_registry> registry,
    const node_security& security, const std::atomic<std::uint32_t>& cluster_version,
    std::shared_ptr<actors::strand_pool> threads, const latest<std::string>& http_url,
    net::identity_guard guard);

}  // namespace cairn::apps
