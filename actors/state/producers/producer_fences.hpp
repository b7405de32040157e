// What stays of a producer once its receipts are forgotten: its epoch and its last number. That is
// enough to refuse a duplicate or an older epoch, and to let the producer go on.
#pragma once

#include "actors/state/rows/hash_index.hpp"
#include "actors/state/rows/row_sweep.hpp"
#include "actors/state/rows/state_table.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/shared_limit.hpp"

#include <deque>
#include <map>
#include <set>

namespace cairn::actors {

struct producer_fence {
  hash128 name{};
  std::uint64_t stream_id = 0;
  std::uint64_t epoch = 0;
  std::uint64_t last_seq = 0;
};

/// Invariant: one fence for each name, and at most `most` in all. Pure. Owner: one thread at a
/// time.
class producer_fences final : public state_table {
public:
  /// @pre most > 0
  producer_fences(table_list& tables, std::size_t most)
      : state_table(tables, {}, {row_subkind::producer_fence}), most_(most) {}

  /// Null: there is none. Valid until the next keep().
  [[nodiscard]] const producer_fence* find(const hash128& name) const;
  /// Adds a fence, or updates the one with this name. When it is full, the subject with the most
  /// fences loses its oldest, so that no subject can push out those of the others.
  void keep(const producer_fence& fence, subject_id owner);
  [[nodiscard]] std::size_t size() const { return index_.size(); }

  void count_memory(state_bytes& to) const override {
    to[state_part::producers] += size() * cost::k_fence;
  }
  void mark_all_changed() override;
  void take_slice(state_rows& to) override;
  bool restore(row_type type, std::uint64_t number, std::string_view body) override;
  status finish_restore() override;

private:
  struct entry {
    producer_fence fence;
    std::uint64_t row = 0;  // rises, so that the order survives a checkpoint
    subject_id owner = k_no_subject;
  };
  struct by_name {
    static const hash128& of(const entry& e) { return e.fence.name; }
    static std::size_t hash(const hash128& name) { return load_le<std::size_t>(name.data()); }
  };

  void drop_one();
  static void put(state_rows& to, const entry& e);

  const std::size_t most_;
  std::map<subject_id, std::deque<entry>> by_owner_;     // oldest first; never empty
  std::set<std::pair<std::size_t, subject_id>> counts_;  // the sizes in by_owner_
  hash_index<entry, by_name> index_;
  std::uint64_t last_row_ = 0;                     // of the newest fence, which always exists
  std::map<std::uint64_t, const entry*> changed_;  // by row; null: dropped
  // After mark_all_changed(): the owner and row of the next fence to take.
  std::optional<std::pair<subject_id, std::uint64_t>> sweep_;
};

}  // namespace cairn::actors
