// Measures how much of each table is live, and where the live records exceed the cap on the log's
// size. It measures a table again only if a death or an expiry_point concerns it.
//
// Invariant: a table's live bytes are never too low, and those counted for the cap never too high.
#pragma once

#include "actors/streams/upkeep/rewrite_choice.hpp"
#include "actors/streams/upkeep/scrubber.hpp"

namespace cairn::actors {

class live_meter {
public:
  live_meter(store_context& store, scrubber& scrubs);

  /// Marks the tables as stale that the entries since the last call may have changed.
  void follow();
  /// The state was replaced.
  void start_over();
  /// One step of a round through all tables, which ends with the cap. False: it has ended.
  bool advance();
  /// With `read_bytes`, it also verifies the live records. Tells the scrubber of damage.
  [[nodiscard]] status measure(storage::run_file& table, std::uint64_t read_bytes = 0);
  /// A damaged table whose live records are all intact, so that it can be rewritten.
  [[nodiscard]] rewrite_choice find_healed();
  /// Spares the last tables, which are those of this checkpoint, a scan if all its runs are live.
  void assume_live(const checkpoint& taken);
  void forget(const storage::run_file& table);
  /// As of follow(). For erasure: if retention may take runs, it trusts no expiry_point.
  [[nodiscard]] bool is_current(std::size_t table) const;
  /// For tests. Scans all tables, and names one whose loss of records has gone unnoticed.
  [[nodiscard]] std::string audit();

  /// True if a round would find nothing new.
  [[nodiscard]] bool is_idle() const;
  /// True if all records, dead or live, may exceed the cap.
  [[nodiscard]] bool above_cap() const;
  /// In the order of the file_set.
  [[nodiscard]] const table_census& tables() const { return tables_; }
  [[nodiscard]] disk_usage used() const;
  /// True if find_healed() has found damage in live records, and all of those are only kept now.
  [[nodiscard]] bool would_heal(const storage::run_file& table) const {
    return notes_[table].would_heal;
  }

private:
  struct note {
    log_index measured_at;  // before the scan
    bool would_heal = false;
    bool had_live_damage = false;
  };
  /// Of the runs after the checkpoint.
  struct measurement {
    // From before the scan.
    std::optional<std::uint64_t> deaths;
    log_index applied;
    live_totals totals{};

    [[nodiscard]] bool holds(const streams_summary& now) const {
      return deaths == now.deaths && (!totals.can_expire || applied == now.applied.entry.index);
    }
  };
  /// All that the result of measure_cap() depends on.
  using cap_version = std::array<std::uint64_t, 4>;

  void measure_unsaved(const streams_summary& now);
  void find_spared();
  void measure_cap();
  [[nodiscard]] cap_version version_at(const applied_point& applied) const;
  [[nodiscard]] expiry_point clocks() const;
  void narrow(death& lost) const;
  void mark(const death& lost);

  store_context& store_;
  const file_set& files_ = store_.files;
  scrubber& scrubber_;
  table_census tables_;
  table_notes<note> notes_{files_};
  log_index followed_;
  std::uint64_t local_from_ = 0;  // at follow()
  measurement unsaved_;
  std::uint64_t unsaved_from_ = 0;  // where that began
  std::uint64_t next_ = 0;          // a position; 0 between rounds
  std::uint64_t round_end_ = 0;     // the position after the last record when the round began
  std::optional<cap_count> count_;  // without bytes; nothing: the round has missed a table
  cap_version capped_at_{};
};

}  // namespace cairn::actors
