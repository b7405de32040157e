#pragma once
// State that the ClusterActor shares without messages: the members, and why this node is not ready.

#include "actors/messages.hpp"
#include "actors/requests/request_rules.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/latest.hpp"
#include "storage/base/result.hpp"

#include <functional>
#include <memory>
#include <string>

namespace cairn::actors {

/// Cluster versions of a node (UPGRADING.md).
struct version_settings {
  std::uint32_t known = proto::k_cluster_version_first;  ///< from the data directory
  std::uint32_t max = proto::k_cluster_version_first;    ///< the highest that this node allows
  /// Called from any thread when a higher version is committed; must not block. May be empty.
  std::function<void(std::uint32_t)> on_raised{};
};

/// Thread-safe.
struct cluster_view : latest<cluster_report> {
  latest<std::string> unready;  ///< empty: ready

  /// Call this before writing anything that came with cluster version `needed`. Success is
  /// permanent, because the version never falls. unsupported: the cluster has not reached it.
  [[nodiscard]] status require_version(std::uint32_t needed, std::string_view feature) const {
    return actors::require_version(get()->version, needed, feature);
  }
};

}  // namespace cairn::actors
