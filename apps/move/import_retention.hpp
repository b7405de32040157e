// Finds the records that Cairn's retention would remove although Kafka still has them. Kafka counts
// compressed bytes and deletes only whole segments, so the same settings keep less in Cairn.
#pragma once

#include "apps/move/import_plan.hpp"

namespace cairn::moving {

/// Reads the ranges as runs, because Kafka does not know their size without compression. The
/// `stream` of a run is the index of its range. Blocks. Errors of Kafka.
status scan_kafka(const move_job& job, const kafka_topics& topics,
                  const std::vector<offset_range>& ranges, const copying::run_handler& take);

// Both block, and change nothing. With --dry-run or --force, they only warn of a loss.
// limit_reached: records would be lost; otherwise the errors of both clusters.

/// Call it before `rest` is copied, which it may read to learn its size. For --finish, it checks
/// the cluster's size limit, which acts during the copy. A dry run checks the topics' limits too.
status check_retention_ahead(const move_job& job, const import_plan& plan, const activity& source,
                             std::vector<offset_range> rest);

/// Call it when the copies are complete and trimmed, before they are opened.
status check_retention_at_finish(const move_job& job, const import_plan& plan,
                                 const activity& source);

}  // namespace cairn::moving
