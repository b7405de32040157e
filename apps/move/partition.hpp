// What both clusters of a move have. See docs/internals/adr/0109-moving.md.
#pragma once

#include "proto/record_codec.hpp"

#include <fmt/format.h>
#include <map>
#include <vector>

namespace cairn::moving {

struct partition_id {
  std::string topic;
  std::int32_t number = 0;

  auto operator<=>(const partition_id&) const = default;
  [[nodiscard]] std::string text() const {
    return fmt::format("topic '{}' partition {}", topic, number);
  }
};

/// The brokers keep their own state in these topics, so they never move.
[[nodiscard]] inline bool is_internal_topic(std::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state" ||
         name == "__share_group_state";
}

template <class T>
using by_partition = std::map<partition_id, T>;

/// Invariant: first <= stable <= end.
struct partition_bounds {
  std::uint64_t first = 0;
  std::uint64_t stable = 0;  ///< the first offset of an open transaction, or else `end`
  std::uint64_t end = 0;
};

struct committed_offset {
  std::int64_t offset = 0;  ///< may be negative, or beyond the end
  std::string text;

  bool operator==(const committed_offset&) const = default;
};

/// A consumer group, as far as it reads the partitions that move.
struct group_state {
  by_partition<committed_offset> offsets;
  bool has_members = false;
  /// A share group, or a Streams group of Kafka 4. librdkafka can read neither its type, nor its
  /// members, nor its topics.
  bool is_opaque = false;
};
using group_states = std::map<std::string, group_state>;  ///< by id

/// What a cluster's clients can change.
struct activity {
  by_partition<partition_bounds> bounds;
  group_states groups;
};

struct topic_setting {
  std::string value;
  bool is_own = false;  ///< false: a default of the broker
};
using topic_config = std::map<std::string, topic_setting, std::less<>>;

/// The offsets [first, end) of a partition.
struct offset_range {
  partition_id partition;
  std::uint64_t first = 0;
  std::uint64_t end = 0;
};

/// Gets the committed records of each range in order. `range` is its index in the caller's list.
/// The record has a time, and is valid during the call. An error ends the read.
using record_sink =
    std::function<status(std::size_t range, std::uint64_t offset, const proto::new_record&)>;

/// As `max_record_bytes` counts it.
[[nodiscard]] inline std::uint64_t size_of(const proto::new_record& record) {
  std::uint64_t size = record.key.value_or(byte_span()).size() + record.value.size();
  for (const proto::header_view& header : record.headers)
    size += header.name.size() + header.value.size();
  return size;
}

}  // namespace cairn::moving
