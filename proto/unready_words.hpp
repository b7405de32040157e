#pragma once
// Reasons in NodeFacts.unready that programs look for. Do not reword them.

namespace cairn::proto {

inline constexpr const char* k_unready_removed = "this node was removed from its cluster";
inline constexpr const char* k_unready_disk_full =
    "the disk is full: appends are refused, reads still work";

}  // namespace cairn::proto
