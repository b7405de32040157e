// Takes this node's files through the rounds of compaction: finds the dead records, rewrites the
// tables that have any, and reports. One pass covers all rounds that have begun. A restart loses
// only the search. See docs/internals/adr/0093-gaps-and-compaction.md.
//
// Invariant: it reports a round only when the durable manifest names no record that died in it.
#pragma once

#include "actors/streams/live/dead_search.hpp"
#include "actors/streams/upkeep/checkpointer.hpp"
#include "actors/streams/upkeep/cleaner.hpp"
#include "actors/streams/upkeep/round_ledger.hpp"

namespace cairn::actors {

class compactor {
public:
  compactor(store_context& store, scrubber& scrubs, checkpointer& checkpoints, cleaner& cleans)
      : store_(store), scrubber_(scrubs), checkpoints_(checkpoints), cleaner_(cleans) {}

  [[nodiscard]] std::uint64_t due_ns() const;
  /// Searches a few MiB, or writes one file. Fails only with io_error. @pre it is due, and no copy
  /// runs.
  [[nodiscard]] result<pace> step();
  /// Another member's records have replaced some tables.
  void start_over() { search_.reset(); }
  [[nodiscard]] bool is_idle() const { return !is_behind() && ledger.rests(); }
  /// Tells the members and the round_driver. `in_packs`: the round of the packs that readers see.
  void report(std::uint64_t in_packs, bool copying);

  round_ledger ledger;

private:
  [[nodiscard]] bool is_behind() const;
  [[nodiscard]] bool must_catch_up() const;
  [[nodiscard]] status advance(dead_search& search);
  [[nodiscard]] status rewrite(dead_search& search, std::size_t first);

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  checkpointer& checkpoints_;
  cleaner& cleaner_;
  std::optional<dead_search> search_;
  load_gauge load_;
  std::string failure_;  // of the last step
  std::uint64_t retry_ns_ = 0;
  std::uint64_t durable_round_ = 0;
};

}  // namespace cairn::actors
