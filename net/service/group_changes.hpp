#pragma once
// Resets and deletes Kafka's consumer groups for operators, with the commands and permissions of
// OffsetCommit and DeleteGroups. Works on every node. Owner: the thread of the request.

#include "net/service/request.hpp"

namespace cairn::net {

/// One partition of a changed group.
struct moved_offset {
  std::string stream;
  std::optional<std::uint64_t> before{};  ///< nothing: the group had no offset there
  std::optional<std::uint64_t> after{};   ///< nothing: the group was deleted
};

/// A change ends in one of these, or in request::fail(), now or later.
struct group_change_ends {
  /// The change is committed. The offsets are in the order of topics and partitions.
  std::function<void(const std::vector<moved_offset>&)> done;
  /// The group has members, or an open transaction has offsets for it. Nothing was changed.
  std::function<void(std::string detail)> in_use;
};

/// Moves the offsets of all partitions of `topic` in one command, and creates the group if needed.
/// Without a topic: of all topics in which the group has an offset. `to` is "earliest", "latest",
/// or an RFC 3339 time of the log. Needs `read` on the group and on these topics.
/// too_large: they have more than k_partitions_max partitions.
void reset_group(request& from, std::string id, std::string_view to,
                 const std::optional<std::string>& topic, group_change_ends ends);

/// Needs `read` on the group. Offsets of streams that the caller may not read go too, but untold.
void delete_group(request& from, std::string id, group_change_ends ends);

}  // namespace cairn::net
