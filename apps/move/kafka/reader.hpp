// Reads ranges of offsets from Kafka.
#pragma once

#include "apps/move/kafka/link.hpp"

namespace cairn::moving {

/// Is told of offsets that Kafka's retention took before they were read. The read goes on after
/// them, unless it returns an error.
using loss_sink = std::function<status(std::size_t range, const offset_range& lost)>;

/// Returns when all ranges are read to their ends. Memory does not grow with their size or number.
/// @pre no partition has two ranges.
status read_kafka(kafka_link& link, const std::vector<offset_range>& ranges,
                  const record_sink& take, const loss_sink& lose = {});

}  // namespace cairn::moving
