// Finds targets that lie inside another, such as backups/2 in backups.
#pragma once

#include "storage/base/result.hpp"

#include <atomic>
#include <set>
#include <string>

namespace cairn::backup {

/// The folders below `where` that have a backup, in the form that open_target() takes. In a
/// directory it looks three levels deep, and skips hidden folders and those that it cannot read.
/// Blocks. Errors of the bucket.
[[nodiscard]] result<std::set<std::string>> inner_targets(const std::string& where,
                                                          const std::atomic<bool>& stop);

}  // namespace cairn::backup
