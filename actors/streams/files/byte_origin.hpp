// A member that was migrated from the first release counts the bytes of `default` from the start of
// its own log. Runs that are counted from another origin than the state would make
// `retention_bytes` remove the wrong records, so copies never mix the two. See
// docs/adr/0065-the-first-release-is-translated.md.
#pragma once

#include "actors/state/stream_state.hpp"
#include "storage/runs/run_table.hpp"

namespace cairn::actors {

inline constexpr std::uint64_t k_first_stream_id = 1;

/// Equal on members that count alike: the creation time of the first stream. 0: it is gone.
[[nodiscard]] inline std::uint64_t byte_origin(const stream_state& state) {
  const auto* const first = state.find(k_first_stream_id);
  return first == nullptr ? 0 : static_cast<std::uint64_t>(first->created_ms);
}

/// Makes another member's runs count like those of `own`, which has the same positions. Blocks on
/// the disk. unavailable: `own` lacks them. Errors of run_table::find().
[[nodiscard]] inline status count_bytes_like(const storage::run_table& own,
                                             std::span<storage::run> runs) {
  const auto first = std::ranges::find(runs, k_first_stream_id, &storage::run::stream);
  if (first == runs.end()) return {};
  // The cleaner cuts runs at the front, so compare their ends.
  const std::uint64_t end = first->offset + first->count;
  std::vector<storage::run> same;
  if (auto found = own.find(k_first_stream_id, {.offset = end - 1}, 1, false, same); !found)
    return found;
  if (same.empty() || same[0].offset + same[0].count != end)
    return error{errc::unavailable, "a member has records that this node has cleaned"};
  // May wrap around.
  const std::uint64_t shift =
      same[0].bytes_before + same[0].size - first->bytes_before - first->size;
  for (storage::run& r : runs) {
    if (r.stream == k_first_stream_id) r.bytes_before += shift;
  }
  return {};
}

}  // namespace cairn::actors
