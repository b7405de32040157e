// The step of a restore that creates its streams. Private to this folder.
#pragma once

#include "apps/backup/restore.hpp"

#include <future>

namespace cairn::backup {

struct opening {
  std::uint64_t last_id = 0;                           ///< of the cluster
  std::function<std::string(std::uint64_t)> mark_for;  ///< a stream of the plan
  bool takes_limit = false;                            ///< the backup's `streams_max`
  std::launch sending = std::launch::async;
};

/// Creates the plan's streams, empty and marked, and adds its defaults. A stream keeps its id if
/// the cluster has not used that. Can be repeated. Blocks. Errors of the cluster.
status open_streams(const cluster_access& cluster, const restore_plan& plan, const opening& how);

}  // namespace cairn::backup
