#pragma once
// Entries of an index file, docs/internals/formats/segment.md. Searches are in index_search.hpp.

#include "storage/segment/store_header.hpp"

#include <cstdint>
#include <span>

namespace cairn::storage {

/// Milliseconds from `earlier` to `later`, for any two times. @pre `earlier <= later`.
[[nodiscard]] constexpr std::uint64_t ms_between(unix_ms earlier, unix_ms later) {
  return static_cast<std::uint64_t>(later) - static_cast<std::uint64_t>(earlier);
}

/// Locates one frame. Offset and index are relative to the segment's base, and the time to its
/// first frame. The position is in bytes from the start of the store.
struct index_entry {
  std::uint32_t relative_offset = 0;
  std::uint32_t relative_index = 0;
  std::uint32_t position = 0;
  std::uint32_t relative_time_ms = 0;

  bool operator==(const index_entry&) const = default;
};
static_assert(sizeof(index_entry) == 16);

using index_span = std::span<const index_entry>;

/// True if `next` can directly follow `before`: indexes without gaps, positions rising, offsets and
/// times never falling.
[[nodiscard]] bool follows(const index_entry& before, const index_entry& next);

/// True if the entries could be the beginning of an index. Does not check them against the store.
[[nodiscard]] bool plausible_index(index_span entries);

}  // namespace cairn::storage
