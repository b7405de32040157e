// Which runs an entry may have killed, so that a node need not measure all its tables again. Not
// replicated, and not saved. Each type here may include too much, but never too little.
#pragma once

#include <algorithm>
#include <cstdint>

namespace cairn::actors {

/// Some stream ids, in constant space. Ids rise, so it tells old streams from new ones.
struct stream_filter {
  std::uint64_t lowest = UINT64_MAX;
  std::uint64_t highest = 0;
  std::uint64_t bits = 0;

  [[nodiscard]] static stream_filter all() { return {0, UINT64_MAX, UINT64_MAX}; }
  [[nodiscard]] static stream_filter of(std::uint64_t id) {
    return {id, id, std::uint64_t{1} << id % 64};
  }

  void add(const stream_filter& more) {
    *this = {std::min(lowest, more.lowest), std::max(highest, more.highest), bits | more.bits};
  }
  [[nodiscard]] bool meets(const stream_filter& other) const {
    return lowest <= other.highest && other.lowest <= highest && (bits & other.bits) != 0;
  }
};

/// These runs may have died, or may count differently. By default, all.
struct death {
  stream_filter streams = stream_filter::all();
  std::uint64_t from = 0;  ///< positions [from, end)
  std::uint64_t end = UINT64_MAX;
  std::uint64_t first_offset = 0;  ///< likewise; set only for a single stream
  std::uint64_t end_offset = UINT64_MAX;
};

}  // namespace cairn::actors
