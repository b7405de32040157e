// The streams of simulated clients. The model tells their kinds apart by name.
#pragma once

#include "proto/command.hpp"

#include <array>
#include <string>

namespace cairn::sim {

/// Only Kafka clients use them. The groups commit offsets in the first.
inline constexpr std::array<std::string_view, 2> k_topic_names{"topic0", "topic1"};
inline constexpr std::uint32_t k_topic_partitions_max = 4;

/// Is in every rule and token, and in nothing else.
inline constexpr std::string_view k_tenant_mark = "tenant-";

/// The streams of plain clients.
[[nodiscard]] inline std::string stream_name(std::uint64_t number) {
  return number == 0 ? std::string(k_default_stream) : "s/" + std::to_string(number);
}

}  // namespace cairn::sim
