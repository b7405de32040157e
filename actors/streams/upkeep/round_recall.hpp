// Lets stale files pass the rounds that they have missed, when no member sends new ones. The state
// has forgotten what those rounds removed as aborted. So this applies the log once more, to the
// last checkpoint before them. It holds that second state, and at most two bytes for each aborted
// offset.
//
// Invariant: it never guesses. If it cannot tell what was removed, the files stay stale.
#pragma once

#include "actors/streams/live/offset_marks.hpp"
#include "actors/streams/upkeep/store_context.hpp"

namespace cairn::actors {

class round_recall {
public:
  explicit round_recall(const store_context& store);
  round_recall(round_recall&&) = delete;
  ~round_recall();

  /// Applies a few MiB. True: aborted() has all that the rounds up to `finished` have forgotten.
  /// unavailable: the text names the streams in doubt, and the way out. It may be called again.
  [[nodiscard]] result<bool> advance(std::uint64_t finished);
  [[nodiscard]] const offset_marks& aborted() const { return aborted_; }

private:
  [[nodiscard]] status load_past();
  [[nodiscard]] status replay();

  const store_context& store_;
  std::unique_ptr<stream_state> past_;
  offset_marks aborted_;
  status replayed_;  // the last attempt
  std::uint64_t retry_ns_ = 0;
};

}  // namespace cairn::actors
