// Turns the plan of a backup into that of an earlier point. Private to apps/backup.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// `later` is the plan of the backup after the point, as it was loaded. `earlier` is the backup
/// before it; its number is 0 if there is none. Blocks. Errors of read_parcels().
[[nodiscard]] result<restore_plan> rewind(target& from, const manifest& earlier, restore_plan later,
                                          const restore_point& point, pacer& pace);

}  // namespace cairn::backup
