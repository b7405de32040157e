// Decides when a backup becomes a full one, to get rid of dead records.
#pragma once

#include "apps/backup/take/backup.hpp"

namespace cairn::backup {

/// True if about half of the records in `last` are dead for good. Those that an undo can bring back
/// are no waste: a full backup would read them again. Blocks. Errors of the cluster and the target.
[[nodiscard]] result<bool> is_wasteful(const cluster_access& cluster, target& in,
                                       const manifest& last);

}  // namespace cairn::backup
