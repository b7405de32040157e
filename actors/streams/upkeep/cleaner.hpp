// Reclaims disk space: rewrites the tables that table_layout chooses, and lets the log drop what no
// table needs any more.
//
// Invariant: the log drops only entries that the durable manifest does not need.
#pragma once

#include "actors/streams/upkeep/copy_hold.hpp"
#include "actors/streams/upkeep/live_meter.hpp"

namespace cairn::actors {

/// `hurries`: erasure cannot wait for a member that copies.
class cleaner {
public:
  cleaner(store_context& store, scrubber& scrubs, live_meter& meter)
      : store_(store), scrubber_(scrubs), meter_(meter) {}

  [[nodiscard]] std::uint64_t due_ns() const { return due_ns_; }
  void wake() { due_ns_ = 0; }
  /// Measures some tables, and writes at most one segment.
  [[nodiscard]] result<pace> step(bool hurries);
  /// True if there is nothing to measure, rewrite or trim.
  [[nodiscard]] bool is_idle() const {
    return !release_waits_ && meter_.is_idle() && !layout().choose();
  }

  [[nodiscard]] table_layout layout() const;
  /// Durable on return. unavailable: a table cannot be read.
  [[nodiscard]] status rewrite(const table_layout& now, const rewrite_choice& choice);
  /// Moves the records around a damaged entry out of the log, once they have a checkpoint.
  void clean_past(record_offset position);
  [[nodiscard]] bool needs_checkpoint() const {
    return files_.saved().next_position.value() < damaged_to_;
  }
  /// @pre the files are committed.
  void release_log(bool hurries);
  [[nodiscard]] const trim_log& released() const { return released_; }

  copy_hold log_hold{30'000'000'000};  ///< a member that copies will need the newer entries

private:
  [[nodiscard]] bool keeps_log(bool hurries);

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  live_meter& meter_;
  std::uint64_t due_ns_ = 0;
  std::uint64_t damaged_to_ = 0;  // see table_layout
  trim_log released_;
  bool release_waits_ = false;
};

}  // namespace cairn::actors
