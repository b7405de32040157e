// Translates the offsets of groups for the way back to Kafka.
#pragma once

#include "apps/move/cairn_topics.hpp"
#include "apps/move/job.hpp"
#include "apps/move/progress.hpp"

namespace cairn::moving {

/// A partition whose records have all been exported.
struct exported_partition {
  export_progress progress;
  partition_bounds in_kafka;
  bool is_compacted = false;  ///< in either cluster
};

/// Gives each group Kafka's offset of its next unread record. It reads the unread records in both
/// clusters, and changes neither. @pre `exported` has each partition.
status translate_offsets(const move_job& job, const cairn_topics& source,
                         const by_partition<exported_partition>& exported, group_states& groups);

}  // namespace cairn::moving
