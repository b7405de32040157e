// The settings that a topic gets in the other cluster. Pure.
#pragma once

#include "apps/move/partition.hpp"
#include "proto/topics.hpp"

namespace cairn::moving {

struct imported_settings {
  v1::TopicRow row;        ///< without the number of partitions
  stream_settings stream;  ///< of each partition
  std::vector<std::string> skipped;
  bool shows_log_time = false;
  bool is_raised = false;  ///< max.message.bytes is above the source's
};

/// Takes the topic's own settings, and those defaults of the broker that have an effect in Cairn.
/// Raises max.message.bytes to a power of two, if `largest_bytes` does not fit.
[[nodiscard]] imported_settings import_settings(const topic_config& source,
                                                std::uint64_t largest_bytes);

/// An upper bound for the size of a Kafka batch that has only this record.
[[nodiscard]] std::uint64_t single_batch_bytes(const proto::new_record& record);

/// The settings with which an export creates a topic. Managed services refuse many, so these are
/// only the retention, those that were set, and those that the records need.
///
/// An import stores the source's defaults as if they were set. So a value is left out if the topic
/// gets it anyway: from `defaults`, which are the broker's as far as known, or else from Kafka's.
/// `batch_bytes` is the largest single_batch_bytes() of the topic's records.
[[nodiscard]] topic_config export_settings(const topic_info& topic,
                                           const topic_config& defaults = {},
                                           std::uint64_t batch_bytes = 0);

}  // namespace cairn::moving
