#pragma once
// Reasons in NodeFacts.unready that programs look for. Do not reword them.

namespace cairn::proto {

inline constexpr const char* k_unready_removed = "this node was removed from its cluster";

}  // namespace cairn::proto
