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

/// Those with an effect in Cairn. So no default of the broker removes a record.
[[nodiscard]] topic_config export_settings(const topic_info& topic);

}  // namespace cairn::moving
