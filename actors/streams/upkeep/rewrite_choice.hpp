// Decides which tables the cleaner rewrites next. The log can only drop its oldest segments, so
// their live records are first moved to cleaned segments. Those are rewritten when enough of their
// records are dead, or to compress them. Pure.
#pragma once

#include "actors/streams/upkeep/budget.hpp"
#include "actors/streams/upkeep/table_census.hpp"

#include <optional>

namespace cairn::actors {

/// The tables [first, end) become one cleaned segment. False: there are none.
struct rewrite_choice {
  enum class aim : std::uint8_t { clean, free_log, compress };
  std::size_t first = 0;
  std::size_t end = 0;
  aim why = aim::clean;

  explicit operator bool() const { return first < end; }
};

/// Invariants: choose() takes no damaged table, and those in the log only from the first one on.
struct table_layout {
  const table_census& tables;  ///< once they change, the other fields are outdated
  std::size_t in_log = 0;      ///< the first table that is not cleaned
  disk_space space{};
  std::uint64_t segment_bytes = 0;
  std::uint64_t file_bytes_max = 0;       ///< of a cleaned segment, before compression
  std::uint64_t cap_bytes = 0;            ///< the cluster's retention; 0: none
  std::uint64_t span_ms = 0;              ///< see store_context
  std::optional<std::uint64_t> old_ms{};  ///< records up to this time are compressed
  // Positions.
  std::uint64_t expired_to = 0;  ///< by the cluster's retention
  std::uint64_t dead_to = 0;     ///< lower while spared topics have records below `expired_to`
  std::uint64_t sealed_to = 0;   ///< the log's active segment starts here
  std::uint64_t damaged_to = 0;  ///< the log must drop what it has below

  /// The most useful rewrite; without `frees_log`, none that only moves dead records off the log.
  [[nodiscard]] rewrite_choice choose(bool frees_log = true) const;
  /// The first of these tables whose live records fill one segment. None if the first is damaged.
  [[nodiscard]] rewrite_choice one_segment(rewrite_choice of) const;
  /// Likewise, but none if the disk has no room for them. Both keep `first`.
  [[nodiscard]] rewrite_choice if_room(rewrite_choice of) const;
  [[nodiscard]] bool compresses(const rewrite_choice& choice) const;
  /// The cap takes no live records for the sake of dead ones, so the cleaner has to keep it.
  [[nodiscard]] bool dead_above_cap() const;

private:
  [[nodiscard]] rewrite_choice choose_cleaned() const;
  [[nodiscard]] rewrite_choice choose_in_log() const;
  [[nodiscard]] rewrite_choice choose_old() const;
};

}  // namespace cairn::actors
