// The names and limits of Kafka topics and consumer groups. See docs/reference/kafka.md.
#pragma once

#include "proto/cairn/v1/kafka.pb.h"
#include "storage/base/topic.hpp"
#include "storage/base/units.hpp"

namespace cairn::proto {

inline constexpr std::size_t k_topic_name_bytes_max = 249;
/// Stands before a topic name that starts with '_', which stream names must not.
inline constexpr std::string_view k_reserved_topic_prefix = "kafka:";

/// Stands before the name of a group's cursors in the policy.
inline constexpr std::string_view k_group_permission_prefix = "kafka:group/";
/// Of the name of a group's cursors.
inline constexpr std::size_t k_group_name_bytes_max = 500;
inline constexpr std::size_t k_commit_text_bytes_max = 4 * k_kib_bytes;
/// Of one Generation, and so of the members of one group.
inline constexpr std::size_t k_generation_bytes_max = 8 * k_mib_bytes;
/// The generations and commit texts of all groups, and k_group_overhead_bytes for each.
inline constexpr std::uint64_t k_groups_bytes_max = 256 * k_mib_bytes;
inline constexpr std::uint64_t k_group_overhead_bytes = 2 * k_kib_bytes;
/// A group without members and commits is removed after this time, with its cursors.
inline constexpr unix_ms k_group_idle_ms = unix_ms{7} * 86'400'000;

/// True for the characters A-Z a-z 0-9 . _ -
[[nodiscard]] bool is_topic_character(char c);
/// True for 1 to k_topic_name_bytes_max of them, but not for "." and "..".
[[nodiscard]] bool is_kafka_topic_name(std::string_view name);

/// The stream of partition 0. It may not be a valid name.
[[nodiscard]] std::string stream_of_topic(std::string_view topic);
[[nodiscard]] std::string_view topic_of_stream(std::string_view stream);

/// The name of the group's cursors: its id, with =XX for each byte that a name must not have there.
[[nodiscard]] std::string cursor_of_group(std::string_view id);
/// False if it is empty, or its cursors' name would be too long.
[[nodiscard]] bool is_group_id(std::string_view id);
/// A subject needs `read` on this name to use the group.
[[nodiscard]] std::string permission_of_group(std::string_view id);

/// A copy without protocols and assignment. Clearing those of a whole copy would keep their memory,
/// which ByteSizeLong() does not count.
[[nodiscard]] v1::GroupMember bare_member(const v1::GroupMember& of);

/// True if its cleanup.policy has `compact` and not `delete`.
[[nodiscard]] bool is_compact_only(const v1::TopicRow& topic);

/// The stream settings that the command names.
[[nodiscard]] settings_change settings_of(const v1::KafkaCommand::Topic& topic);

/// The body of an op::remove_topic.
[[nodiscard]] std::string removals_of(std::string_view stream, std::uint32_t partitions);

}  // namespace cairn::proto
