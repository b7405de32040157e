#pragma once

#include <array>
#include <string_view>

namespace cairn::proto {

/// The values of v1::Event::kind, in the order of actors::event_kind.
inline constexpr std::array<std::string_view, 12> k_event_kinds{
    "node",    "election",     "leader", "membership", "reachability", "link",
    "segment", "backpressure", "disk",   "fault",      "recorder",     "subscription"};

}  // namespace cairn::proto
