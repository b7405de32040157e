// Takes a backup of a running cluster. docs/internals/adr/0060-backups.md.
#pragma once

#include "apps/backup/kafka.hpp"
#include "proto/command.hpp"
#include "storage/base/read.hpp"

#include <unordered_map>

namespace cairn::backup {

/// Access to the cluster. Both functions block, and are called by one thread at a time.
struct cluster_access {
  std::string id;
  /// Returns the page for saved_streams_query, saved_runs_query or removed_query.
  std::function<result<shared_bytes>(const read_request&)> read;
  /// Commits a page as a restore command.
  std::function<status(std::string_view)> write{};
  bucket_use bucket = bucket_use::needed;  ///< of the queries that the functions below make

  /// Passes on the pages of all streams with the prefix.
  status list_streams(const std::string& prefix, const page_handler& take) const;
  /// Likewise, and returns all subscriptions and cursors on the log as they are at the end of the
  /// last page. `place`: proto::k_consumers_start or proto::k_consumers_without_ranges.
  /// unavailable: they change faster than they are read.
  result<saved_consumers> list_all(const std::string& prefix, std::string_view place,
                                   const page_handler& take) const;
  /// Passes on the pages of removals: those of the cluster, and of streams with the prefix.
  status list_removals(const std::string& prefix, const page_handler& take) const;
  /// Passes on the pages of runs in the positions [from, to).
  status read_runs(const std::string& prefix, std::uint64_t from, std::uint64_t to,
                   const page_handler& take) const;
};

/// True if a node could not read its history.
[[nodiscard]] inline bool is_of_bucket(const error& why) {
  return why.detail.find(k_bucket_read_failed) != std::string::npos;
}

/// Counts the work, and limits its rate. One thread.
struct pacer {
  const std::atomic<bool>& stop;
  std::uint64_t bytes_per_s = 0;  ///< 0: no limit
  std::function<void(const pacer&)> on_progress{};
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  std::chrono::steady_clock::time_point due = std::chrono::steady_clock::now();

  /// Waits until the page's runs fit the rate. unavailable: `stop` is set.
  status pass(const proto::backup_page& page);
};

/// The deletion or trim that the run records, if any. The result points into the run.
[[nodiscard]] std::optional<proto::command> event_of(const proto::saved_run& r);

/// The state of a stream, derived from the runs seen so far.
struct stream_trail {
  /// [from, to) is the newest range of offsets that all have a record or a stored gap.
  std::uint64_t from = 0;
  std::uint64_t to = 0;
  std::uint64_t trimmed_to = 0;
  unix_ms last_ms = 0;  ///< 0: no records were seen
  bool deleted = false;
  bool has_gaps = false;  ///< a node no longer tells that once the stream is deleted

  void follow(const proto::saved_run& r);
};
using stream_trails = std::unordered_map<std::uint64_t, stream_trail>;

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

/// Adds a backup of the streams with the prefix, and of their consumers. Reuses the parcels of an
/// interrupted backup and, unless `full`, those of the newest backup. With `full`, it has no dead
/// record from before the newest backup. Blocks. invalid_argument: see check_owner(), or the target
/// has records that the log has lost; unavailable: records were removed faster than they were
/// copied; errors of cluster and target.
/// @pre the target is locked.
result<taken_backup> take_backup(const cluster_access& cluster, target& to,
                                 const std::string& prefix, bool full, pacer& pace);

[[nodiscard]] unix_ms wall_clock_ms();

}  // namespace cairn::backup
