// Replaces a damaged table with the records of other members, piece by piece from whoever has them.
#pragma once

#include "actors/streams/copy/copy_receiver.hpp"

namespace cairn::actors {

class repair_copy final : public copy_receiver {
public:
  repair_copy(store_context& store, pack_follower& packs, const scrubber& scrubs)
      : copy_receiver(store, packs, 2), scrubber_(scrubs) {}

  /// A damaged table whose turn it is, or null.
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

  status take(const wire::copy_answer& answer) override;
  void failed(const error& why, bool was_silent) override;

  const scrubber& scrubber_;
  std::weak_ptr<storage::run_file> table_;  // in the set while the copy runs
  table_notes<failure> failures_{files_};
};

}  // namespace cairn::actors
