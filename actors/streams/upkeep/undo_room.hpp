// Decides which removals this node cannot keep any longer. It only asks: the leader ends them, for
// all members. See docs/internals/adr/0099-undo.md.
#pragma once

#include "actors/streams/upkeep/live_meter.hpp"

namespace cairn::actors {

class undo_room {
public:
  undo_room(store_context& store, const live_meter& meter) : store_(store), meter_(meter) {}

  /// The removals that should end. On a full disk that includes future ones, so that a deletion
  /// waits for no report. `is_blocked`: kept records hold up other work.
  [[nodiscard]] unwanted_removals unwanted(bool is_blocked);

private:
  /// How much must go, so that the disk has room to spare and the cap holds.
  [[nodiscard]] std::uint64_t excess_bytes(const disk_space& space) const;
  /// The next request. Empty if no row would free anything.
  [[nodiscard]] unwanted_removals ask_for(const stream_state& state, std::uint64_t excess);
  void warn(std::string_view cause);

  store_context& store_;
  const live_meter& meter_;
  unwanted_removals asked_;
  std::uint64_t freed_at_ = 0;  // see v1::RemovalsRow
  std::uint64_t next_ns_ = 0;
  std::uint64_t warn_at_ns_ = 0;
  // Requests in a row that have not been enough: for routine trims alone, and for all rows.
  unsigned routine_steps_ = 0;
  unsigned steps_ = 0;
};

}  // namespace cairn::actors
