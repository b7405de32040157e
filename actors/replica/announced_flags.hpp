// The flags that the members have put into a configuration.
#pragma once

#include "actors/raft/configuration.hpp"
#include "proto/cluster_context.hpp"

namespace cairn::actors {

/// Of voters and learners. Empty below k_cluster_version_settings, and without a valid context.
[[nodiscard]] inline flags_by_member announced_flags(const raft::configuration& config) {
  const auto context = proto::decode_cluster_context(config.context.span());
  flags_by_member all;
  if (!context || context->version < proto::k_cluster_version_settings) return all;
  for (const proto::cluster_member& member : context->members) {
    if (config.contains(raft::node_id(member.number))) all[member.node_id] = member.flags;
  }
  return all;
}

}  // namespace cairn::actors
