// Finds what an import has to do, and refuses what it must not do. It changes neither cluster.
#pragma once

#include "apps/move/cairn_topics.hpp"
#include "apps/move/job.hpp"
#include "apps/move/kafka/topics.hpp"

namespace cairn::moving {

struct import_plan {
  kafka_topics source;  ///< those that are new or unfinished
  cairn_topics copies;
  backup::name_set finished;  ///< by an earlier import, and not written to in Kafka since
};

result<kafka_topics> selected_topics(const move_job& job);

/// already_exists: a name is taken; not_found: no topic matches; limit_reached; unavailable: a
/// share group prevents --finish. It reports the topics that it skips.
result<import_plan> plan_import(const move_job& job);

/// Returns the topics of which compaction has left no copied record to compare. invalid_argument: a
/// topic is no longer the one that an earlier pass has copied, or that pass has left a damaged
/// copy.
result<backup::name_set> check_same_source(const move_job& job, const import_plan& plan,
                                           const by_partition<partition_bounds>& source);

/// Warns of skipped settings, retention, hidden groups, and consumers that will get the records.
status announce_import(const move_job& job, const import_plan& plan);

/// Empty: the group is imported.
[[nodiscard]] std::string_view why_left_out(const std::string& id, const group_state& group);

/// The error for a copy that cannot go on.
[[nodiscard]] error start_again(const std::string& topic, std::string_view why);

}  // namespace cairn::moving
