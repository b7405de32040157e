// Lets a round of compaction finish while the bucket does not work. The leader's own run tables
// tell which streams lead into the packs; only those are held. It runs in the stream_store, because
// the thread for the bucket may wait for minutes.
#pragma once

#include "actors/streams/live/dead_search.hpp"
#include "actors/streams/upkeep/store_context.hpp"
#include "proto/cairn/v1/compaction.pb.h"

namespace cairn::actors {

class bucket_bypass {
public:
  explicit bucket_bypass(const store_context& store) : store_(store) {}

  /// Call it before each turn.
  void look();
  [[nodiscard]] bool is_due() const { return search_.has_value(); }
  /// Reads some rows. The last step gives the round_driver its command.
  void step();
  /// Another member's records have replaced some tables.
  void start_over() { search_.reset(); }

private:
  const store_context& store_;
  std::optional<std::uint64_t> wanted_since_ns_;
  std::optional<dead_search> search_;
  v1::CompactionCommand command_;
};

}  // namespace cairn::actors
