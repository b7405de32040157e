// The consumer groups of a Kafka cluster. No function joins one.
#pragma once

#include "apps/move/kafka/link.hpp"

namespace cairn::moving {

enum class open_commits : std::uint8_t {
  ignore,
  refuse,  ///< fails if an open transaction has an offset for one of the partitions
};

/// All groups that the login may describe, without offsets. Their members may read any topic.
result<group_states> listed_groups(kafka_link& link);
/// The same groups, with their offsets and members in `partitions`. @pre `partitions` is sorted.
result<group_states> groups_of(kafka_link& link, const std::vector<partition_id>& partitions,
                               open_commits open);
result<by_partition<committed_offset>> offsets_of(kafka_link& link, const std::string& group,
                                                  const std::vector<partition_id>& partitions,
                                                  open_commits open);
/// Kafka refuses that while the group has members. @pre no offset is negative.
status commit_offsets(kafka_link& link, const std::string& group,
                      const by_partition<committed_offset>& offsets);

}  // namespace cairn::moving
