// Reclaims disk space: rewrites the tables that table_layout chooses, and lets the log drop what no
// table needs any more.
//
// Invariant: the log drops only entries that the durable manifest does not need.
#pragma once

#include "actors/streams/upkeep/copy_hold.hpp"
#include "actors/streams/upkeep/live_meter.hpp"

namespace cairn::actors {

class dead_search;

/// `hurries`: erasure cannot wait for a member that copies.
class cleaner {
public:
  cleaner(store_context& store, scrubber& scrubs, live_meter& meter)
      : store_(store), scrubber_(scrubs), meter_(meter) {}

  /// Continues with what the manifest says.
  void resume();
  [[nodiscard]] std::uint64_t due_ns() const { return due_ns_; }
  void wake() { due_ns_ = 0; }
  /// Measures some tables, and writes at most one segment.
  [[nodiscard]] result<pace> step(bool hurries);
  /// True if there is nothing to measure, rewrite or trim.
  [[nodiscard]] bool is_idle() const {
    return !release_waits_ && meter_.is_idle() && !layout().choose() && !should_free_compacted();
  }

  [[nodiscard]] table_layout layout() const;
  /// Also leaves out what `dead` has found. Durable on return. unavailable: a table cannot be read.
  /// An empty choice fails with the reason: its first table is damaged, or has found no room.
  [[nodiscard]] status rewrite(const table_layout& now, const rewrite_choice& choice,
                               const dead_search* dead = nullptr);
  /// Ends an attempt of a job that rewrites. Makes room if that was lacking, and tells of a failure
  /// that differs from the `last` one. Fails only with io_error.
  [[nodiscard]] status settle(std::string_view attempted, const status& outcome, std::string& last);
  /// Moves the records out of the log, up to the end of the segment with this position. If no
  /// record has that position yet, this continues once one has.
  void clean_past(record_offset position);
  [[nodiscard]] bool needs_checkpoint() const {
    return files_.saved().next_position.value() < damaged_to_;
  }
  /// @pre the files are committed.
  void release_log(bool hurries);
  [[nodiscard]] const trim_log& released() const { return released_; }

  copy_hold log_hold{30'000'000'000};  ///< a member that copies will need the newer entries

private:
  [[nodiscard]] std::optional<std::uint64_t> end_or_seal(record_offset position);
  [[nodiscard]] bool keeps_log(bool hurries);
  [[nodiscard]] bool should_free_compacted() const;

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  live_meter& meter_;
  std::uint64_t due_ns_ = 0;
  std::uint64_t damaged_to_ = 0;    // see table_layout
  std::uint64_t compacted_to_ = 0;  // the log may hold rewritten tables below this position
  std::uint64_t compacted_ns_ = 0;
  std::optional<record_offset> awaited_;  // given to clean_past() before it had a record
  trim_log released_;
  bool release_waits_ = false;
};

}  // namespace cairn::actors
