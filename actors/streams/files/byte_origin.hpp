// A member that was migrated from the first release counts the bytes of `default` from the start of
// its own log. Runs that are counted from another origin than the state would make
// `retention_bytes` remove the wrong records, so copies never mix the two. See
// docs/internals/adr/0065-the-first-release-is-translated.md.
#pragma once

#include "actors/state/stream_state.hpp"
#include "actors/streams/applied_streams.hpp"

namespace cairn::actors {

inline constexpr std::uint64_t k_first_stream_id = 1;

/// Equal on members that count alike: the creation time of the first stream. 0: it is gone.
[[nodiscard]] inline std::uint64_t byte_origin(const applied_streams& streams) {
  return streams.with_state([](const stream_state& state, const auto&) {
    const auto* const first = state.find(k_first_stream_id);
    return first == nullptr ? 0 : static_cast<std::uint64_t>(first->created_ms);
  });
}

}  // namespace cairn::actors
