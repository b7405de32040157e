// Marks the event with which a merge deletes the holder of a name. Until the copy's first run, a
// backup has no other sign that the merge has begun.
#pragma once

#include "proto/command.hpp"

namespace cairn::proto {

/// No other event has this condition, because it holds only for a missing stream.
inline constexpr conditions k_merge_event_mark{.stream_id = 0};

}  // namespace cairn::proto
