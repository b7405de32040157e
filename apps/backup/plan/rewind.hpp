// Turns the plan of a backup into that of an earlier point. Private to apps/backup.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// A reason in restore_plan::doubtful: see append_start::thinned_stream.
inline constexpr std::string_view k_thinned_append =
    "compaction has removed records that show where the append at that position began";

/// `later` is the plan of the backup after the point, as it was loaded. `earlier` is the backup
/// before it; its number is 0 if there is none. The plan doubts the stream with the id
/// `thinned_stream`, unless that is 0. Blocks. Errors of read_parcels().
[[nodiscard]] result<restore_plan> rewind(target& from, const manifest& earlier, restore_plan later,
                                          const restore_point& point, std::uint64_t thinned_stream,
                                          pacer& pace);

}  // namespace cairn::backup
