#pragma once
// Turns the steps of a filtered read into pages of matches, and says when a page is ready. To the
// reader of such a page, the other records look like a gap. It has no clock, and does not read.

#include "net/backend.hpp"
#include "net/limits.hpp"
#include "proto/field_survey.hpp"

#include <memory>

namespace cairn::net {

/// How far a filtered reader goes.
enum class scan_reach : std::uint8_t {
  page,     ///< until it has used up its budget
  end,      ///< without a budget; each step is a page, unless it waits for a match
  endless,  ///< likewise, but a wait ends soon after a record was passed, so that it can say so
};

/// The filter of a read. Null: there are no conditions.
using filter_ptr = std::shared_ptr<const proto::record_filter>;
/// invalid_argument: see record_filter::parse().
[[nodiscard]] result<filter_ptr> filter_of(std::vector<std::string> conditions);

/// For each page: begin(), add() until is_ready(), finish(). Owner: the request's thread.
///
/// Invariant: the page has all matches, deletions and trims from its start up to searched_to().
class filter_scan {
public:
  /// Of stored records, for all pages of a reader with scan_reach::page together.
  static constexpr std::uint64_t k_budget_bytes = 16 * k_mib_bytes;
  /// Likewise, beyond its wait. A slow bucket must not make the client give up.
  static constexpr std::chrono::seconds k_budget_time{5};
  /// For scan_reach::endless.
  static constexpr std::chrono::milliseconds k_progress_time{500};

  /// @pre `filter` is not null.
  filter_scan(filter_ptr filter, scan_reach reach)
      : filter_(std::move(filter)), survey_(*filter_), reach_(reach) {}

  /// The limits of `wanted` count matches, and are hints. Its start is not used.
  void begin(const read_page& wanted, steady_time now);
  /// Takes an unfiltered reply that starts at searched_to(), or anywhere if it is the first.
  /// corruption: a frame is malformed. The page then ends before that frame.
  [[nodiscard]] status add(records_reply step, steady_time now);
  [[nodiscard]] bool is_ready(steady_time now) const;
  /// @pre add() was called since begin(); likewise for searched_to().
  [[nodiscard]] records_reply finish();

  [[nodiscard]] record_offset searched_to() const { return page_->searched_to; }
  [[nodiscard]] bool has_matches() const { return records_ > 0; }
  [[nodiscard]] std::uint64_t held_bytes() const;
  /// How long the next step may wait for a record.
  [[nodiscard]] std::chrono::milliseconds wait_left(steady_time now) const;
  /// Where the budget ran out; beyond all offsets while it has not.
  [[nodiscard]] record_offset spent_at() const { return spent_at_; }
  [[nodiscard]] const filter_ptr& filter() const { return filter_; }
  /// Of all records that the reader has examined.
  [[nodiscard]] const proto::field_survey& survey() const { return survey_; }
  /// True once it has reached the end, or has examined as much as a page may. A reader without a
  /// budget waits for that before it warns, because later records may well have the field.
  [[nodiscard]] bool has_seen_enough() const { return has_seen_enough_; }

private:
  [[nodiscard]] status keep_matches(const record_frame& frame, record_offset from);
  [[nodiscard]] bool is_full() const;

  filter_ptr filter_;
  proto::field_survey survey_;
  scan_reach reach_;
  // Of the reader.
  std::uint64_t examined_bytes_ = 0;
  record_offset examined_to_;  // what it reads again does not count again
  record_offset spent_at_{UINT64_MAX};
  steady_time spent_by_ = steady_time::max();
  bool has_seen_enough_ = false;
  // Of the page.
  read_page wanted_;
  steady_time waits_until_;
  std::optional<records_reply> page_;
  std::uint64_t records_ = 0;
  std::uint64_t bytes_ = 0;
  bool step_was_empty_ = false;
};

}  // namespace cairn::net
