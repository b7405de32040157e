// Restores streams into a running cluster. All functions block, and may fail with the errors of
// read_pieces().
#pragma once

#include "apps/backup/backup.hpp"

namespace cairn::backup {

/// At most one is set. None: the newest backup.
struct restore_point {
  std::optional<std::uint64_t> backup{};
  std::optional<std::uint64_t> before_position{};
  std::optional<unix_ms> time_ms{};  ///< includes that millisecond
};

/// The streams as they were at a point.
struct restore_plan {
  manifest source;             ///< with the point's position, and the pieces up to it
  proto::backup_page cluster;  ///< defaults and limits
  std::map<std::uint64_t, proto::saved_stream> streams;  ///< by id
  /// Streams that may lack records, because those were cleaned before a backup could copy them.
  std::vector<std::string> doubtful;
  std::vector<std::string> unfinished;  ///< left out: they were being restored themselves
};

/// Only streams with the prefix. not_found: no backup covers the point.
result<restore_plan> plan_restore(target& from, const restore_point& point,
                                  const std::string& prefix, pacer& pace);

/// Passes on exactly the plan's records, in order. corruption: some are missing.
status read_planned(target& from, const restore_plan& plan, pacer& pace,
                    const std::function<status(proto::saved_run&)>& take);

struct restore_options {
  std::string prefix;             ///< of the plan
  std::optional<std::string> as;  ///< replaces it in the names
  bool skip_existing = false;
  bool no_retention = false;  ///< drops the settings that remove records or streams
};

struct restore_summary {
  std::uint64_t streams = 0;
  std::uint64_t records = 0;
  std::uint64_t skipped_streams = 0;
};

/// Creates the streams, fills them, compares them with the backup, and then opens them for appends.
/// The same call resumes after any failure. already_exists: nothing was changed; corruption: the
/// comparison failed; errors of the cluster.
result<restore_summary> restore(const cluster_access& cluster, target& from, restore_plan plan,
                                const restore_options& options, pacer& pace);

/// The name of the stream's proto::k_restore_mark; empty if it has none.
[[nodiscard]] std::string_view mark_of(const proto::saved_stream& s);

}  // namespace cairn::backup
