// What is known about each table, with sums, so that no job has to look at all of them. Pure.
#pragma once

#include "actors/state/streams/death.hpp"
#include "actors/streams/live/liveness.hpp"
#include "storage/runs/run_table.hpp"

#include <deque>

namespace cairn::actors {

/// The least that a run takes in a run table that is not compressed.
inline constexpr std::uint64_t k_row_bytes_min = 32;

/// Estimates of disk space.
struct disk_usage {
  std::uint64_t unspared_bytes = 0;     ///< of the live records that the cap counts
  std::uint64_t undo_bytes = 0;         ///< of the kept ones
  std::uint64_t capped_undo_bytes = 0;  ///< see live_totals
  std::uint64_t imported_bytes = 0;     ///< likewise

  void add(const disk_usage& more);
};

/// A table as it was last measured.
struct table_facts : storage::run_file_info {
  std::uint64_t live_bytes = 0;  ///< part of run_bytes
  std::uint64_t dead_bytes = 0;  ///< part of disk_bytes()
  std::uint64_t live_runs = 0;
  std::uint64_t counted_bytes = 0;  ///< part of capped_bytes(), without spared runs
  disk_usage used{};
  bool damaged = false;
  bool stale = false;  ///< runs may have died since
  bool knows_spared = false;
  // See live_totals.
  bool can_expire = false;
  expiry_point due{};
  stream_filter streams{};

  [[nodiscard]] std::uint64_t kept_bytes() const { return disk_bytes() - dead_bytes; }
  /// What it counts against the cap: its size if it is all live, or else what cleaning leaves.
  [[nodiscard]] std::uint64_t capped_bytes() const;
};

/// The facts of some tables together.
struct table_sums {
  /// How much a cleaned segment must gain by a rewrite.
  enum urgency : std::uint8_t { usual, short_of_space, above_cap };

  std::uint64_t disk_bytes = 0;
  std::uint64_t file_bytes = 0;
  std::uint64_t saved_bytes = 0;
  std::uint64_t dead_bytes = 0;
  std::uint64_t capped_bytes = 0;
  std::uint64_t counted_bytes = 0;
  std::uint64_t freed_soon_bytes = 0;  ///< dead, in tables that are worth rewriting
  std::uint64_t log_dead_bytes = 0;    ///< of the tables in the log
  std::uint64_t log_kept_bytes = 0;
  disk_usage used{};

  // The extremes among the cleaned segments.
  std::array<std::uint64_t, 3> best_gain_bytes{};  ///< by urgency; 0: none is worth rewriting
  std::uint64_t merged_bytes = UINT64_MAX;  ///< the smallest that could join the one before it
  std::uint64_t plain_ms = UINT64_MAX;      ///< the oldest that is not compressed

  // Of the tables that are not stale.
  expiry_point due{};
  stream_filter streams{};
  std::uint64_t rows_end = 0;  ///< a position; gap rows reach beyond their table

  // True for any table.
  bool damaged = false;
  bool stale = false;
  bool hides_spared = false;
  bool may_gain = false;       ///< a tenth of its size
  bool may_have_dead = false;  ///< also one that only `due` vouches for

  void add(const table_sums& more);
};

/// Keeps the sums of blocks of tables. A call looks at a few blocks, and at the sums of the others.
/// Owner: one thread.
class table_census {
public:
  /// If it is true of one table, it must be true of all sums with that table.
  using test = std::function<bool(const table_sums&)>;

  explicit table_census(const std::vector<table_facts>& tables = {}) { splice(0, 0, tables); }

  /// Replaces `count` tables, from number `first` on.
  void splice(std::size_t first, std::size_t count, const std::vector<table_facts>& added);
  /// Valid until the next call of any function. Its run_file_info must stay.
  [[nodiscard]] table_facts& edit(std::size_t i);

  [[nodiscard]] std::size_t size() const { return tables_.size(); }
  [[nodiscard]] const table_facts& operator[](std::size_t i) const { return tables_.at(i); }
  [[nodiscard]] const table_sums& total() const;
  /// Of the tables [first, end).
  [[nodiscard]] table_sums sum(std::size_t first, std::size_t end) const;
  /// The first table from this one on that is `wanted`, or else size().
  [[nodiscard]] std::size_t next(std::size_t first, const test& wanted) const;

private:
  struct block {
    std::size_t first = 0;
    std::size_t end = 0;
    mutable std::optional<table_sums> sums{};  // made when they are needed
  };

  [[nodiscard]] std::span<const block> blocks_from(std::size_t i) const;
  [[nodiscard]] table_sums sums_of(std::size_t i) const;
  [[nodiscard]] const table_sums& sums_of(const block& whole) const;

  std::deque<table_facts> tables_;
  std::vector<block> blocks_;  // cover the tables; none is empty
  mutable std::optional<table_sums> total_;
};

}  // namespace cairn::actors
