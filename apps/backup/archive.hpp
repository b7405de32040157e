// The backups in a target: manifests, and the parcels that they share.
// docs/internals/formats/backup.md. All functions block, and may fail with the errors of the
// target.
#pragma once

#include "apps/backup/target.hpp"
#include "apps/copy/runs.hpp"
#include "apps/copy/source.hpp"

#include <functional>
#include <span>

namespace cairn::backup {

using copying::cluster_access, copying::kafka_names, copying::mark_of, copying::name_set,
    copying::pacer, copying::page_handler, copying::position_map, copying::range_set,
    copying::saved_kafka, copying::split_off, copying::topic_streams;

/// An object in the target that holds one backup_page.
struct parcel {
  bool has_streams = false;  ///< false: it has runs
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  std::uint64_t checksum = 0;
  std::uint64_t size_bytes = 0;

  [[nodiscard]] std::string name() const;
  /// Parses a name; nullopt if it does not name a parcel.
  [[nodiscard]] static std::optional<parcel> named(std::string_view name, std::uint64_t size_bytes);
};

/// Describes one backup. The backup is complete once its manifest is stored.
struct manifest {
  std::uint64_t number = 0;  ///< from 1
  std::string cluster_id;
  std::string prefix;
  std::uint64_t position = 0;    ///< the backup has everything below this position
  unix_ms log_ms = 0;            ///< the log's time at `position`
  unix_ms taken_ms = 0;          ///< by the clock of the machine that took it
  std::uint64_t cleaned_to = 0;  ///< the highest of its pages
  std::uint64_t stream_count = 0;
  std::uint64_t record_count = 0;  ///< live records only
  std::uint64_t live_bytes = 0;
  bool has_kafka = false;  ///< it has topics or groups, so earlier releases must refuse it
  bool has_gaps = false;   ///< likewise: one of its pages is_later()
  std::vector<parcel> streams;
  std::vector<parcel> records;  ///< by position, from 0 and without gaps

  [[nodiscard]] std::vector<parcel> parcels() const;
  /// True if a wrong clock has moved the log's time into the future.
  [[nodiscard]] bool is_ahead() const { return log_ms > taken_ms + 60'000; }
};

/// Events that a page with runs may lack: those below `position` that are no newer than `time_ms`.
/// A deletion is all that names a stream which no list has.
struct lost_events {
  std::uint64_t position = 0;
  unix_ms time_ms = 0;

  /// `filtered`: the page is a parcel of a backup with a prefix.
  [[nodiscard]] static lost_events of(const proto::backup_page& page, bool filtered);
  /// Adds these to the events that the page lacks. @pre the page is new, or was passed to this.
  void add_to(proto::backup_page& page) const;
  /// True if one of them may be at or after both this position and this time.
  [[nodiscard]] bool reach(std::uint64_t from, unix_ms from_ms) const {
    return position > from && time_ms >= from_ms;
  }
};

[[nodiscard]] std::uint64_t total_bytes(std::span<const parcel> parcels);

/// Oldest first.
result<std::vector<std::uint64_t>> backup_numbers(target& from);
/// not_found, corruption, unsupported.
result<manifest> read_manifest(target& from, std::uint64_t number);
/// The newest one that is not damaged. Its number is 0 if there is none.
result<manifest> newest_manifest(target& from);
/// corruption: one of its parcels is missing.
status write_manifest(target& to, const manifest& backup);
/// corruption: a parcel is not among `objects`, or has the wrong size.
status check_present(const manifest& backup, const storage::object_list& objects);

result<parcel> write_parcel(target& to, const manifest& of, const proto::backup_page& page,
                            bool has_streams);
/// Stops at the first error. Reads ahead on another thread, so `take` must not use the target.
/// not_found, corruption, unsupported.
status read_parcels(target& from, const manifest& of, std::span<const parcel> parcels,
                    const page_handler& take);

struct prune_summary {
  std::size_t backups = 0;
  std::uint64_t bytes = 0;
  std::string merging{};  ///< nothing was removed, because the newest backup lacks this stream
};

struct keep_rule {
  std::uint64_t newest = 0;
  /// Also the first backup of the newest one's day in UTC, and of each of so many days before it.
  std::uint64_t days = 0;
  bool operator==(const keep_rule&) const = default;
};
/// Those of the backup_numbers() that the rule does not keep.
result<std::vector<std::uint64_t>> surplus_of(target& in, std::vector<std::uint64_t> numbers,
                                              const keep_rule& keep);

/// Removes the surplus_of() the backups, and all that interrupted backups have left. Before it
/// removes records, it reads the newest backup and passes the pages to `on_read`. corruption: that
/// backup is damaged, and nothing was removed; io_error: the target still lists a removed object.
/// @pre the target is locked; keep.newest > 0.
result<prune_summary> prune(target& in, const keep_rule& keep, const page_handler& on_read);

}  // namespace cairn::backup
