#pragma once
// Entries of an index file, docs/formats/index.md. Searches are in index_search.hpp.

#include "storage/segment/store_header.hpp"

#include <cstdint>
#include <span>

namespace cairn::storage {

/// Milliseconds from `earlier` to `later`, for any two times. @pre `earlier <= later`.
[[nodiscard]] constexpr std::uint64_t ms_between(unix_ms earlier, unix_ms later) {
  return static_cast<std::uint64_t>(later) - static_cast<std::uint64_t>(earlier);
}

/// One frame. Relative to the segment's base offset and index and to the time of its first frame;
/// position in bytes from the start of the store.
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

/// True if the entries could be an index from its beginning. What they point at has still to be
/// checked against the store.
[[nodiscard]] bool plausible_index(index_span entries);

}  // namespace cairn::storage
