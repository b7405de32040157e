// Kafka's consumer groups and partitions, as the other protocols show them.
#pragma once

#include "net/service/request.hpp"
#include "proto/topics.hpp"

namespace cairn::net {

/// Calls `done` or request::fail(), now or later. With an id, the list has exactly that group, or
/// the request fails with not_found. Otherwise it has the groups that the caller may read. Offsets
/// of streams that the caller may not read are left out. The list counts as request memory
/// as long as it exists.
void describe_groups(request& from, groups_query query, bool linearizable,
                     std::function<void(const std::shared_ptr<const v1::StoredGroups>&)> done);

/// invalid_argument, or the caller lacks `read` on the group. @pre `id` is not empty
[[nodiscard]] std::optional<failure> check_group_access(caller& who, std::string_view id);

/// The inverse of proto::cursor_of_group(). Nothing: no id gives this name.
[[nodiscard]] std::optional<std::string> group_of_cursor(std::string_view name);

/// Like check_prefix(), but `T~` may select the partitions of T. Only for lists, which check the
/// permission of each name: a rule for T also covers T~1, although T does not start with `T~`.
[[nodiscard]] std::optional<failure> check_list_prefix(std::string_view prefix);

}  // namespace cairn::net
