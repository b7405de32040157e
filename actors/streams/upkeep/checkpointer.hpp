// Writes checkpoints: the changed rows of the state, and tables of the new runs.
//
// Invariant: a checkpoint that was taken is written before the next, because only it has its rows.
#pragma once

#include "actors/streams/upkeep/copy_hold.hpp"
#include "actors/streams/upkeep/live_meter.hpp"

namespace cairn::actors {

class checkpointer {
public:
  checkpointer(store_context& store, scrubber& scrubs, live_meter& meter)
      : store_(store), scrubber_(scrubs), meter_(meter) {}

  [[nodiscard]] bool is_due() const;
  /// Writes one if anything has changed, and commits. A `complete` one replaces all state files.
  [[nodiscard]] status save(bool complete = false);
  /// A copy has replaced the state. With `rewrites`, a complete checkpoint is due.
  void start_over(bool rewrites);

  [[nodiscard]] bool merge_is_due() const;
  /// Merges the state files, unless they are held or the disk has no room.
  [[nodiscard]] status merge();

  copy_hold states_hold{600'000'000'000};  ///< another member is copying them

private:
  [[nodiscard]] bool holds_unused_segment() const;
  [[nodiscard]] bool holds_old_runs() const;
  [[nodiscard]] status write();
  [[nodiscard]] result<run_files> write_tables(const checkpoint& taken);

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  live_meter& meter_;
  std::optional<checkpoint> unwritten_;
  bool wants_complete_ = false;
};

}  // namespace cairn::actors
