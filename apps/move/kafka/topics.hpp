// The topics of a Kafka cluster.
#pragma once

#include "apps/move/kafka/link.hpp"

namespace cairn::moving {

struct kafka_topic {
  std::int32_t partitions = 0;
  topic_config config{};
  int replicas = 0;  ///< of the partition that has the fewest; 0: not known
};
using kafka_topics = std::map<std::string, kafka_topic>;

/// Kafka leaves out the topics that the login may not describe.
result<kafka_topics> describe_topics(kafka_link& link,
                                     const std::function<bool(const std::string&)>& is_wanted);
/// The defaults for new topics, as far as one existing topic shows them. Empty if there is none, or
/// after an error. Reading the broker's own settings would need another permission.
[[nodiscard]] topic_config topic_defaults(kafka_link& link);
[[nodiscard]] std::vector<partition_id> partitions_of(const kafka_topics& topics);
/// With the broker's number of replicas.
status create_topic(kafka_link& link, const std::string& name, const kafka_topic& topic);

/// Of the first record from that time on; -1: there is none. The time may be a logical offset.
result<by_partition<std::int64_t>> offsets_at(kafka_link& link, rd_kafka_t* client,
                                              const std::vector<partition_id>& partitions,
                                              std::int64_t time_ms);
result<by_partition<partition_bounds>> bounds_of(kafka_link& link,
                                                 const std::vector<partition_id>& partitions);

}  // namespace cairn::moving
