// Finds the places that an undo gives back. The rows of removals have positions, and only a reader
// can turn those into offsets. Private to this folder.
#pragma once

#include "actors/streams/read/run_search.hpp"
#include "proto/cairn/v1/undo.pb.h"

namespace cairn::actors {

/// What the state knows about the places in one stream, since a removal.
struct place_facts {
  struct reader {
    std::uint64_t id = 0;
    std::string name;
    std::uint64_t started_at = 0;
    std::uint64_t reached = 0;  ///< it has delivered no record from this position on
  };
  std::vector<removal_table::row_ptr> rows{};  ///< those that have the stream
  std::vector<reader> readers{};               ///< the subscriptions that select it now
  storage::run_floor floor{};                  ///< now, or at its deletion
};

/// `removal` is the number of a row.
[[nodiscard]] place_facts place_facts_of(const stream_state& state, const stream_view& s,
                                         std::uint64_t removal);

/// `s` has the floor from before the removal, and its lowest offset. Where no row shows what a
/// subscription has finished, it gets everything, and is listed as unknown. Errors of run_search.
[[nodiscard]] result<v1::SavedPlaces::Stream> find_places(const stream_view& s,
                                                          const place_facts& facts, disk_use disk,
                                                          read_outcome& out);

}  // namespace cairn::actors
