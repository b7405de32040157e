// Takes a backup of a running cluster. docs/internals/adr/0060-backups.md.
#pragma once

#include "apps/backup/kafka.hpp"
#include "apps/backup/take/stream_trail.hpp"

namespace cairn::backup {

/// True if a node could not read its history.
[[nodiscard]] inline bool is_of_bucket(const error& why) {
  return why.detail.find(k_bucket_read_failed) != std::string::npos;
}

/// invalid_argument unless `newest` is empty, or of this cluster and prefix.
status check_owner(const manifest& newest, const std::string& cluster_id,
                   const std::string& prefix);

struct taken_backup : manifest {
  consumer_names consumers;
  consumer_names partial;  ///< left out, because they also read streams without the prefix
  kafka_names kafka;
  bool has_old_offsets = false;  ///< no journal has shown the commits during its list
  bool has_cluster = false;      ///< see saved_cluster.hpp
  std::string warning;           ///< set if it has gone on without the bucket of the history
};

/// A node sets both, because it has no memory for the names of all streams.
struct take_options {
  std::string spool_directory{};  ///< for a long list of streams; empty: that stays in memory
  bool names_topics = true;       ///< in taken_backup::kafka
};

/// Adds a backup of the streams with the prefix, and of their consumers. Reuses the parcels of an
/// interrupted backup and, unless `full`, those of the newest backup. With `full`, it has no dead
/// record from before the newest backup. Blocks. invalid_argument: see check_owner(), or the target
/// has records that the log has lost; unavailable: records were removed faster than they were
/// copied; errors of cluster, target and spool.
/// @pre the target is locked.
result<taken_backup> take_backup(const cluster_access& cluster, target& to,
                                 const std::string& prefix, bool full, pacer& pace,
                                 const take_options& options = {});

[[nodiscard]] unix_ms wall_clock_ms();

}  // namespace cairn::backup
