// The subscriptions and cursors on the log, as a backup has them. docs/internals/formats/backup.md.
#pragma once

#include "apps/backup/archive.hpp"
#include "proto/saved_consumers.hpp"
#include "storage/base/packed_map.hpp"

#include <generator>
#include <map>
#include <set>

namespace cairn::backup {

struct consumer_names {
  name_set subscriptions;
  name_set cursors;

  [[nodiscard]] bool empty() const { return subscriptions.empty() && cursors.empty(); }
};

/// One thread.
struct saved_consumers {
  std::map<std::string, v1::SubscriptionRow> subscriptions;
  std::map<std::string, v1::LogCursorRow> cursors;
  packed_map packed_ranges;  ///< by id; serialised, because a node may have a million

  /// By id. They may still hold records that were trimmed or deleted.
  [[nodiscard]] std::generator<v1::RangeRow> ranges() const;
  /// Takes the part that is attached to a page with streams, and returns where the list continues.
  /// corruption.
  result<std::string> take(const proto::backup_page& page);
  /// Keeps those that read only streams with the prefix. Returns the others that read some of them.
  consumer_names limit_to(std::string_view prefix);
  [[nodiscard]] consumer_names names() const;
  /// Adds them to a backup as parcels with the header of `last`, the last page of its streams.
  /// Blocks, and may fail with the errors of the target.
  status write(target& to, manifest& backup, const proto::backup_page& last) const;
};

/// How many subscriptions and cursors the log had at the end of a page with streams.
[[nodiscard]] inline std::uint64_t consumer_count(const proto::backup_page& page) {
  return page.cleaned_to;
}

/// Passes on the pages of all streams with the prefix, and returns all subscriptions and cursors on
/// the log as they are at the end of the last page. `place`: proto::k_consumers_start or
/// proto::k_consumers_without_ranges. unavailable: they change faster than they are read.
result<saved_consumers> list_all(const cluster_access& cluster, const std::string& prefix,
                                 std::string_view place, const page_handler& take);

}  // namespace cairn::backup
