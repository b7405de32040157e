// Decides whether the clients of a cluster have stopped, and words what a move reports. Pure.
#pragma once

#include "apps/move/partition.hpp"

#include <set>

namespace cairn::moving {

/// Such as "group 'a'". Safe to print, whatever the id has.
[[nodiscard]] std::string group_name(std::string_view id);

/// The first ten, each on a new and indented line, and how many more there are.
[[nodiscard]] std::string some_lines(const std::vector<std::string>& lines);

/// Lines for the summary, about those `unselected` topics that a user may not expect to be skipped:
/// applications' topics that start with two underscores, such as "__debezium-heartbeat.shop".
[[nodiscard]] std::vector<std::string> skipped_topic_lines(const std::set<std::string>& unselected);

/// One line for each open transaction, group with members, and change since `before`.
/// @pre both are about the same partitions.
[[nodiscard]] std::vector<std::string> signs_of_clients(const activity& before,
                                                        const activity& now);

}  // namespace cairn::moving
