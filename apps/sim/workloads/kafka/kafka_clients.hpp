// What the simulated Kafka clients remember, and the names that they use.
#pragma once

#include "proto/command.hpp"

#include <array>
#include <deque>
#include <string>

namespace cairn::sim {

/// Other clients do not use them. The groups commit offsets in the first.
inline constexpr std::array<std::string_view, 2> k_topic_names{"topic0", "topic1"};
inline constexpr std::uint32_t k_topic_partitions_max = 4;

/// An assignment is a set of partitions, with one digit for each.
using partition_set = std::string;

struct group_member {
  enum class step : std::uint8_t { join, sync, work, gone };

  std::string group;
  std::string instance;       ///< empty: a dynamic member
  bool cooperates = false;    ///< it keeps its partitions while it joins
  std::uint64_t turn = 0;     ///< counts its calls; events of an earlier one are dropped
  std::uint64_t machine = 0;  ///< its coordinator
  bool has_coordinator = false;
  step next = step::join;
  std::string id{};
  std::int32_t generation = -1;
  partition_set owned{};
  std::vector<std::pair<std::string, partition_set>> assigns{};  ///< as the leader
  std::uint64_t confirmed_ns = 0;  ///< when its last successful heartbeat was sent
};

/// An idempotent producer of one partition.
struct batch_producer {
  struct batch {
    std::uint64_t seq = 0;
    std::vector<std::uint64_t> values;
    std::uint64_t again_ns = 0;   ///< when it is sent next
    std::uint64_t stream_id = 0;  ///< where it was acknowledged; 0: not yet
    bool skips = false;           ///< the numbers before it were refused for good
  };

  std::string stream;
  proto::append_identity who;  ///< `seq` is that of the next batch
  std::uint64_t machine = 0;
  std::deque<batch> open;         ///< from the oldest that is not acknowledged; at most five
  std::uint64_t previous_in = 0;  ///< the stream id of the batch before these; 0: none
};

}  // namespace cairn::sim
