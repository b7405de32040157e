// Follows the packs in the applied state: shows them to readers, and lets go of this node's own
// copy of their records. To the cleaner and to copies, those records then look dead.
//
// Invariant: the packs that readers see cover all positions below manifest::local_from.
#pragma once

#include "actors/streams/upkeep/store_context.hpp"

namespace cairn::actors {

class pack_follower {
public:
  explicit pack_follower(store_context& store) : store_(store) {}

  /// Call it in each turn, and with `anew` when a copy has replaced the state.
  void follow(bool anew = false);
  /// @pre a majority has read the packs up to `position`, and entry `known_at` names them.
  void let_go_below(std::uint64_t position, log_index known_at = {});
  /// True if a copy without the records below `position` would leave this node unable to read some.
  [[nodiscard]] bool must_keep_below(std::uint64_t position) const;
  /// In the bucket, and in this node's cache.
  [[nodiscard]] const erased_point& erased() const { return erased_; }
  /// The round of compaction that the packs which readers see have passed.
  [[nodiscard]] std::uint64_t round() const { return round_; }

private:
  void show(std::span<const std::shared_ptr<const v1::PackRow>> rows);
  [[nodiscard]] std::uint64_t local_from() const { return store_.files.content().local_from; }

  store_context& store_;
  history_counts& counts_ = store_.counts.history;
  const std::shared_ptr<pack_reader> packs_ = std::make_shared<pack_reader>(
      store_.env, store_.config.history, store_.files.disk().directory());
  std::optional<std::uint64_t> shown_commit_;
  erased_point erased_;
  std::uint64_t round_ = 0;
  bool cache_changed_ = false;  // since the directory was synced
};

}  // namespace cairn::actors
