// Adds up the pages of a subscription's backlog.
#pragma once

#include "proto/subscriptions.hpp"

#include <unordered_map>

namespace cairn::actors {

/// Pure: its owner does the reads, one at a time. Owner: one thread.
///
/// Invariant: it has counted each offset of a stream once, from the first that a page names to the
/// last. The pages cannot simply be added, because compaction may run between them. For example,
/// one page has the offsets 0 to 9, and the next has a new gap row for 0 to 19. So it keeps one
/// offset for each stream, until it is destroyed.
class backlog_count {
public:
  explicit backlog_count(subscription_key of) : page_{std::move(of)} {}

  /// @pre !is_complete()
  [[nodiscard]] const backlog_query& next_page() const { return page_; }
  /// The answer to next_page().
  void take(const v1::ConsumerReply::Backlog& found);
  [[nodiscard]] bool is_complete() const { return is_complete_; }

  /// The offsets counted so far, including those of removed records.
  [[nodiscard]] std::uint64_t records() const { return records_; }
  /// The command that tells the subscription. @pre is_complete()
  [[nodiscard]] v1::ConsumerCommand command() const;

private:
  backlog_query page_;
  std::unordered_map<std::uint64_t, std::uint64_t> counted_to_;  // offsets, by stream id
  std::optional<std::uint64_t> first_position_;
  std::uint64_t records_ = 0;
  std::int64_t believed_ = 0;
  std::uint64_t seeks_ = 0;
  bool is_complete_ = false;
};

}  // namespace cairn::actors
