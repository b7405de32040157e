// Restores streams into a running cluster. All functions block, and may fail with the errors of
// read_parcels().
#pragma once

#include "apps/backup/take/backup.hpp"
#include "apps/backup/take/gap_book.hpp"
#include "apps/copy/guards.hpp"
#include "proto/cairn/v1/break.pb.h"

namespace cairn::backup {

/// At most one is set. None: the newest backup.
struct restore_point {
  std::optional<std::uint64_t> backup{};
  std::optional<std::uint64_t> before_position{};
  std::optional<unix_ms> time_ms{};  ///< includes that millisecond
};

/// What a restore must tell its user, because the backups do not show the point exactly.
struct plan_caveats {
  /// Names of streams that may have been different at the point, grouped by reason.
  std::map<std::string_view, name_set> doubtful;
  /// The backups do not show all streams that were deleted after the point, not even their names.
  bool may_lack_streams = false;
  name_set unfinished;   ///< left out, because they were being restored at the point
  name_set maybe_empty;  ///< left out; at the point they had no records, or did not exist yet
  std::optional<std::uint64_t> consumers_from;  ///< their backup, if it is before the point
  consumer_names unplaced;                      ///< only the backup after the point has them
  std::uint64_t unsaved_consumers = 0;          ///< how many; an older release has taken the backup
  /// Cursors and committed offsets may be of another moment. Where that can split a transaction,
  /// there is a doubt too.
  bool has_inexact_cursors = false;
  /// With a doubt about transactions: the latest position before the point that is free of it.
  std::optional<std::uint64_t> whole_before;
};

/// The streams as they were at a restore_point.
struct restore_plan : copying::copy_contents {
  plan_caveats caveats;
  manifest source;             ///< with the point's position, and the parcels up to it
  proto::backup_page cluster;  ///< defaults and limits
  v1::BreaksRow breaks;        ///< of that cluster
  /// Those of the last backup that is not after the point, and `caveats.unplaced`.
  saved_consumers consumers;
  range_set hidden;                         ///< open and aborted records; they become gaps
  std::vector<proto::saved_range> aborted;  ///< those of `hidden` that no later backup can commit
  std::map<std::uint64_t, std::uint64_t> compact_to;  ///< of the streams that may have gaps
  std::map<std::uint64_t, std::uint64_t>
      purged_offset;         ///< likewise; an undo may have 0 unless it rose since the removal
  range_set open;            ///< those of `hidden` that a later backup decides
  v1::SavedJournal journal;  ///< without a head: an earlier release has taken or served the backup
  std::uint64_t listed_from =
      UINT64_MAX;  ///< the backup's cursors are not older than this position
  /// If set, it passes on the pages with runs, and `source` has no parcels.
  std::function<status(const page_handler&)> read_records;
  /// Before limit_plan(), it had every id that the cluster has given out. So no stream was deleted.
  bool has_all_ids = false;
  /// False: it is from a cluster that was too old to tell which tombstones it had purged.
  bool knows_purges = true;

  [[nodiscard]] kafka_names topics_and_groups() const;
};

/// Moves the content of a page with streams into the plan. corruption.
status add_to_plan(proto::backup_page& page, restore_plan& to);
/// Keeps the finished streams with the prefix, and finds their topics. invalid_argument: the prefix
/// is that of a partition.
status limit_plan(restore_plan& plan, const std::string& prefix);

/// Plans for the streams with the prefix. A position inside an append counts as its start.
/// not_found: no backup covers the point; invalid_argument:
/// a wrong clock makes it impossible to find the time, or the prefix is that of a partition.
result<restore_plan> plan_restore(target& from, const restore_point& point,
                                  const std::string& prefix, pacer& pace);

struct deletion {
  std::string stream;
  std::uint64_t position = 0;
  unix_ms time_ms = 0;
};
/// The latest deletion of a stream or topic with the prefix, in about the last 500 MB of the
/// backup.
result<std::optional<deletion>> last_deletion(target& from, const manifest& backup,
                                              const std::string& prefix);

/// Passes on pages with the runs of the plan's streams, those of each stream in order.
using run_source = std::function<status(const restore_plan&, const page_handler&)>;
/// Reads `read_records` or the parcels. `from` must outlive the result.
[[nodiscard]] run_source runs_in(target& from);

/// Passes on exactly the plan's records and gaps, in order. corruption: some are missing.
status read_planned(const run_source& from, const restore_plan& plan, pacer& pace,
                    const std::function<status(proto::saved_run&)>& take);

struct restore_options {
  std::string prefix;             ///< of the plan
  std::optional<std::string> as;  ///< replaces the prefix in the restored names
  bool skip_existing = false;
  bool no_retention = false;  ///< drops the settings that remove records or streams
  bool clamp_times = false;   ///< times in the future become the time of the restore
  bool no_consumers = false;  ///< restores no subscriptions or cursors on the log
  bool dry_run = false;       ///< changes nothing, and only fills the summary
  bool replaces = false;      ///< the cluster takes the place of the one that was backed up
  copying::guard_options guards{};
  /// The first check, with the name of this restore. `resumes`: it has opened streams before. An
  /// error ends the restore.
  std::function<status(const std::string& mark, bool resumes)> check_cluster{};
  /// Asked after that check. True if `before_writing` will remove the cluster's empty streams.
  std::function<bool()> clears_cluster{};
  /// Asked after `before_writing`. True if the cluster has reserved the ids of the plan's streams.
  std::function<bool()> has_reserved_ids{};
  /// Called before the first change, with the cluster's consumers that will get the records as new
  /// ones. An error ends the restore.
  std::function<status(const consumer_names&)> before_writing{};
  /// Called when all else is restored, while the same call would still resume.
  std::function<status()> before_finishing{};
};

struct consumer_summary {
  consumer_names restored;
  consumer_names rewound;  ///< those of `restored` that start at the beginning of the log
  name_set webhooks;       ///< those of `restored` that have one
  /// Cursors on the log whose readers may miss a deletion or a trim, with their old positions.
  std::map<std::string, shown_position> to_locate;
  // Left out:
  consumer_names existing;
  consumer_names partial;   ///< they also read streams without the prefix
  consumer_names unwanted;  ///< because of `no_consumers` or `as`
};

struct restore_summary {
  consumer_summary consumers;
  kafka_names kafka;
  name_set streams;
  std::uint64_t records = 0;
  name_set skipped;     ///< they already exist
  name_set lacking;     ///< those of `skipped` that lack records of the backup
  name_set reserved;    ///< not restored: a fork holds the name
  name_set expiring;    ///< retention removes restored records from them
  name_set lost;        ///< they have placeholders for records that `cairnd accept-loss` gave up
  name_set unfinished;  ///< other streams with the prefix that are being restored
  name_set defaults;    ///< prefixes that had no defaults; added unless `skip_existing`
};

/// Creates the streams, fills them, compares them with the backup, adds their consumers, and then
/// opens them for appends. The same call resumes after an interruption. already_exists,
/// invalid_argument (times in the future, or `as` names a partition): nothing was changed;
/// corruption: damage, or the comparison failed; errors of the cluster.
result<restore_summary> restore(const cluster_access& cluster, target& from, restore_plan plan,
                                const restore_options& options, pacer& pace);

}  // namespace cairn::backup
