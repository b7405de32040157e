// Measures how much of each table is live, and where the live records exceed the cap on the log's
// size. It measures a table again only if runs may have died since.
//
// Invariant: a table's live bytes are never too low, and those counted for the cap never too high.
#pragma once

#include "actors/streams/upkeep/rewrite_choice.hpp"
#include "actors/streams/upkeep/scrubber.hpp"

namespace cairn::actors {

class live_meter {
public:
  /// Estimates of disk space.
  struct usage {
    std::uint64_t unspared_bytes = 0;     ///< of the live records that the cap counts
    std::uint64_t undo_bytes = 0;         ///< of the kept ones
    std::uint64_t capped_undo_bytes = 0;  ///< see live_totals
    std::uint64_t imported_bytes = 0;     ///< likewise
  };

  live_meter(store_context& store, scrubber& scrubs) : store_(store), scrubber_(scrubs) {}

  /// One step of a round through all tables, which ends with the cap. False: it has ended.
  bool advance();
  /// With `read_bytes`, it also verifies the live records. Tells the scrubber of damage.
  [[nodiscard]] status measure(storage::run_file& table, std::uint64_t read_bytes = 0);
  /// A damaged table whose live records are all intact, so that it can be rewritten.
  [[nodiscard]] rewrite_choice find_healed();
  /// For a new table whose `runs` are all live while streams_summary::deaths has this value.
  void assume_live(const storage::run_file& table, std::uint64_t runs, std::uint64_t deaths);
  void forget(const storage::run_file& table) { notes_[table].deaths.reset(); }

  [[nodiscard]] bool is_current(const storage::run_file& table, const streams_summary& now) const;
  /// True if a round would find nothing new.
  [[nodiscard]] bool is_idle() const;
  /// True if all records, dead or live, may exceed the cap.
  [[nodiscard]] bool above_cap() const;
  [[nodiscard]] table_facts facts_of(const storage::run_file& table) const;
  [[nodiscard]] usage used() const;
  /// True if find_healed() has found damage in live records, and all of those are only kept now.
  [[nodiscard]] bool would_heal(const storage::run_file& table) const {
    return notes_[table].would_heal;
  }

private:
  struct measurement {
    // From before the scan.
    std::optional<std::uint64_t> deaths;
    log_index applied;
    std::uint64_t local_from = 0;
    live_totals totals{};
    bool knows_spared = false;
    bool met_damage = false;  // find_healed() has failed; the totals are older
    bool would_heal = false;
    bool had_live_damage = false;

    [[nodiscard]] bool holds(const streams_summary& now) const {
      return deaths == now.deaths &&
             (met_damage || !totals.can_expire || applied == now.applied.entry.index);
    }
  };
  /// All that the result of measure_cap() depends on.
  using cap_version = std::array<std::uint64_t, 4>;

  void measure_unsaved(const streams_summary& now);
  void measure_cap();
  [[nodiscard]] cap_version version_at(const applied_point& applied) const;
  [[nodiscard]] std::uint64_t counted_bytes(storage::run_file& table);

  store_context& store_;
  const file_set& files_ = store_.files;
  scrubber& scrubber_;
  table_notes<measurement> notes_{files_};
  measurement unsaved_;
  std::uint64_t unsaved_from_ = 0;  // where that began
  std::uint64_t next_ = 0;          // a position; 0 between rounds
  std::uint64_t round_end_ = 0;     // the position after the last record when the round began
  cap_version capped_at_{};
};

}  // namespace cairn::actors
