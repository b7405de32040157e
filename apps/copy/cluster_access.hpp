// How copies and backups reach a cluster. The command line supplies HTTP requests, and the
// simulator calls a node directly.
#pragma once

#include "proto/backup_page.hpp"
#include "storage/base/jumps.hpp"
#include "storage/base/read.hpp"

#include <atomic>
#include <chrono>
#include <functional>

namespace cairn::copying {

using page_handler = std::function<status(proto::backup_page&)>;

struct cluster_limits {
  struct disk {
    std::string node;
    std::uint64_t free_bytes = 0;  ///< without the node's reserve
  };
  struct memory {
    std::string node;
    std::uint64_t bytes = 0;  ///< of the replicated state
    std::uint64_t bytes_max = 0;
  };
  struct quota {
    std::string prefix;
    std::uint64_t bytes = 0;
    std::uint64_t bytes_max = 0;
  };
  bool has_retention_bytes = false;
  bool has_bucket = false;         ///< uploads free space on full disks
  std::vector<disk> disks{};       ///< of all members but standbys
  std::vector<memory> memories{};  ///< likewise
  std::vector<quota> quotas{};
  std::vector<std::string> warnings{};  ///< about figures that could not be read
};

/// The cluster's `retention_bytes`, and what counts against it now.
struct retention_use {
  std::uint64_t bytes_max = UINT64_MAX;
  std::uint64_t bytes = 0;

  [[nodiscard]] std::uint64_t free_bytes() const { return bytes_max - std::min(bytes_max, bytes); }
};

/// Access to the cluster. All functions block, and are called by one thread at a time.
struct cluster_access {
  std::string id;
  /// Returns the page for saved_streams_query, saved_runs_query or removed_query.
  std::function<result<shared_bytes>(const read_request&)> read;
  /// Commits a page as a restore command.
  std::function<status(std::string_view)> write{};
  bucket_use bucket = bucket_use::needed;  ///< of the queries that the functions below make
  /// The figures for the guards. By default, the cluster has no limit.
  std::function<result<cluster_limits>()> limits = [] { return cluster_limits(); };
  /// Needed if it has a `retention_bytes`. The count may be too high if `wanted_bytes` fit anyway.
  std::function<result<retention_use>(std::uint64_t wanted_bytes)> retention{};

  /// All pages have stored positions. These jumps translate those that a user reads or gives.
  [[nodiscard]] result<log_jumps> jumps() const;
  /// Passes on the pages of all streams with the prefix.
  status list_streams(const std::string& prefix, const page_handler& take) const;
  /// Passes on the pages of removals: those of the cluster, and of streams with the prefix.
  status list_removals(const std::string& prefix, const page_handler& take) const;
  /// Passes on the pages of runs in the positions [from, to).
  status read_runs(const std::string& prefix, std::uint64_t from, std::uint64_t to,
                   const page_handler& take) const;
  /// Reads ranges of offsets. `take` gets each run with the rest of its range, which may begin or
  /// end inside the run.
  status read_ranges(std::vector<removed_place> all,
                     const std::function<status(const removed_place&, const proto::compaction_mark&,
                                                const proto::saved_run&)>& take) const;
};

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

}  // namespace cairn::copying
