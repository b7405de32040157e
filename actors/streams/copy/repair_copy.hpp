// Replaces a damaged table with the records of other members, portion by portion from whoever has
// them. If the files have missed a finished round of compaction, it *renews* them all in the same
// way.
#pragma once

#include "actors/streams/copy/copy_receiver.hpp"

namespace cairn::actors {

class repair_copy final : public copy_receiver {
public:
  repair_copy(store_context& store, pack_follower& packs, const scrubber& scrubs)
      : copy_receiver(store, packs, 2), scrubber_(scrubs) {}

  /// Begins or ends a renewal. Call it before each turn.
  void look();
  [[nodiscard]] bool needs_checkpoint() const {
    return renewal_ && files_.saved().next_position.value() < renewal_->end;
  }
  /// True if no member sends what the renewal needs.
  [[nodiscard]] bool is_stuck() const { return renewal_ && renewal_->failures >= 2; }
  /// A damaged or stale table whose turn it is, or null.
  [[nodiscard]] std::shared_ptr<storage::run_file> next_table() const;
  void begin();
  [[nodiscard]] bool repairs(const storage::run_file& table) const {
    return is_running() && table_.lock().get() == &table;
  }
  /// For a reader: ok; would_block before the first repair has ended; or why it is damaged.
  [[nodiscard]] status outlook(const storage::run_file& table) const;

private:
  struct failure {
    errc code = errc::none;
    std::uint64_t retry_ns = 0;
  };

  /// The positions [next, end) may have records that `round` has removed.
  struct renewal {
    std::uint64_t round = 0;
    std::uint64_t next = 0;
    std::uint64_t end = 0;
    std::uint64_t failures = 0;  // in a row
  };

  status take(const wire::copy_answer& answer) override;
  void failed(const error& why, bool was_silent) override;

  const scrubber& scrubber_;
  std::weak_ptr<storage::run_file> table_;  // in the set while the copy runs
  std::optional<renewal> renewal_;          // does not change while the copy runs
  table_notes<failure> failures_{files_};
};

}  // namespace cairn::actors
