// Takes this node's files through the rounds of compaction: finds the dead records, rewrites the
// tables that have any, and reports. One pass covers all rounds that have begun. A restart loses
// only the search. See docs/internals/adr/0093-gaps-and-compaction.md.
//
// Stale files are copied anew (repair_copy). If no member sends any, it *mends* them by itself.
//
// Invariant: it reports a round only when the durable manifest names no record that died in it.
#pragma once

#include "actors/streams/live/dead_search.hpp"
#include "actors/streams/round_driver.hpp"
#include "actors/streams/upkeep/bucket_bypass.hpp"
#include "actors/streams/upkeep/checkpointer.hpp"
#include "actors/streams/upkeep/cleaner.hpp"
#include "actors/streams/upkeep/round_ledger.hpp"
#include "actors/streams/upkeep/round_recall.hpp"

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
  void start_over() {
    search_.reset();
    bypass_.start_over();
  }
  /// Call it before each turn. See repair_copy::is_stuck().
  void look(bool renewal_is_stuck);
  /// True while mending gets ahead. A copy would only interrupt it.
  [[nodiscard]] bool mends() const { return recall_ && failure_.empty() && !must_catch_up(); }
  /// Empty: it has not failed.
  [[nodiscard]] std::string why_not_mended() const { return recall_ ? failure_ : ""; }
  /// True if mending waits for the end of removals, whose records it would leave as they are.
  [[nodiscard]] bool waits_for_removals() const;
  /// True if mending may need the log and the older state files, and the disk has room for them.
  [[nodiscard]] bool needs_past() const;
  [[nodiscard]] bool is_idle() const { return !is_behind() && ledger.rests(); }
  /// Tells the members and the round_driver. `in_packs`: the round of the packs that readers see.
  void report(std::uint64_t in_packs, bool copying, const unwanted_removals& unwanted);

  round_ledger ledger;

private:
  [[nodiscard]] bool is_behind() const;
  [[nodiscard]] bool must_catch_up() const;
  /// True: search_ is ready for a step.
  [[nodiscard]] result<bool> prepare();
  void begin_search(bool purges);
  [[nodiscard]] status advance(dead_search& search);
  [[nodiscard]] status rewrite(dead_search& search, std::size_t first);

  store_context& store_;
  file_set& files_ = store_.files;
  scrubber& scrubber_;
  checkpointer& checkpoints_;
  cleaner& cleaner_;
  bool has_no_help_ = false;            // no member can renew stale files
  std::optional<round_recall> recall_;  // only while it mends
  std::optional<dead_search> search_;
  std::uint64_t knows_to_ = 0;  // the search knows what the rounds up to this one have forgotten
  bool owes_purge_ = false;     // another search must follow: see search_scope::purges
  bucket_bypass bypass_{store_};
  load_gauge load_;
  std::string failure_;  // of the last step
  std::uint64_t retry_ns_ = 0;
  std::uint64_t durable_round_ = 0;
};

}  // namespace cairn::actors
