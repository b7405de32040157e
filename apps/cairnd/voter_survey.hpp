#pragma once
// Finds out, for the preview of a recovery, whether the old cluster still runs.

#include "proto/cluster_context.hpp"

#include <cstdint>
#include <string>
#include <vector>

namespace cairn::apps {

enum class voter_reply : std::uint8_t {
  none,          ///< no connection: the voter is down, or unreachable from here
  unidentified,  ///< a connection, but no identity: TLS, an old release, or a process that hangs
  stranger,      ///< a node outside this cluster has the address
  running,
};

/// Probes the stored addresses of all `voters` at once, and returns their replies in that order.
/// Blocks for at most 2 s. It makes no link, and so changes nothing in the cluster.
[[nodiscard]] std::vector<voter_reply> survey_voters(
    const std::vector<proto::cluster_member>& voters, const std::string& cluster_id);

}  // namespace cairn::apps
