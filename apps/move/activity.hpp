// Decides whether the clients of a cluster have stopped. Pure.
#pragma once

#include "apps/move/partition.hpp"

namespace cairn::moving {

/// Such as "group 'a'". Safe to print, whatever the id has.
[[nodiscard]] std::string group_name(std::string_view id);

/// The first ten, each on a new and indented line, and how many more there are.
[[nodiscard]] std::string some_lines(const std::vector<std::string>& lines);

/// One line for each open transaction, group with members, and change since `before`.
/// @pre both are about the same partitions.
[[nodiscard]] std::vector<std::string> signs_of_clients(const activity& before,
                                                        const activity& now);

}  // namespace cairn::moving
