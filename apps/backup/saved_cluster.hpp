// The rules, tokens, quotas and settings in a backup. All functions block.
#pragma once

#include "apps/backup/take/backup.hpp"
#include "proto/cairn/v1/cluster_backup.pb.h"

namespace cairn::backup {

/// Without `rows` if the node is older than release 0.17.0. Errors of the cluster.
[[nodiscard]] result<v1::SavedCluster> read_cluster(const cluster_access& cluster);

/// Adds the rows and the breaks to the messages of a page with streams. Does nothing if there are
/// none.
void save_cluster(const v1::SavedCluster& from, proto::backup_page& to);

struct newest_rows {
  v1::ClusterRows rows;
  std::uint64_t backup = 0;  ///< its number; 0: no backup of the target has any
  unix_ms taken_ms = 0;
};

/// The rows of the target's newest backup, whatever point is restored: an older one would revive
/// revoked tokens. corruption: that backup is damaged, or only an older one has rows. Errors of the
/// target.
[[nodiscard]] result<newest_rows> newest_cluster_rows(target& from);

}  // namespace cairn::backup
