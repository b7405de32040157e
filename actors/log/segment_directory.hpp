#pragma once
// Maps positions to SegmentActors. The LogActor writes it; ports and the InspectActor read it.

#include "actors/messages.hpp"

#include <caf/actor.hpp>
#include <map>
#include <mutex>

namespace cairn::actors {

/// Thread-safe. Asked only for reads that miss the page cache, so a lock is good enough. It may be
/// behind the files: see sync_segments.
class segment_directory {
public:
  void put(const segment_id& id, caf::actor segment) {
    const std::lock_guard lock(mutex_);
    segments_.insert_or_assign(id, std::move(segment));
  }

  void remove(const segment_id& id) {
    const std::lock_guard lock(mutex_);
    segments_.erase(id);
  }

  /// The log's last segment that begins at or before `position`, else its lowest. Earlier ones that
  /// begin at the same position hold no records. With `cleaned`: the actor of that file instead. A
  /// null handle when there is none.
  [[nodiscard]] caf::actor find(record_offset position,
                                const storage::run_file* cleaned = nullptr) const {
    if (cleaned != nullptr) return at({true, record_offset(cleaned->begin), cleaned->info.number});
    const std::lock_guard lock(mutex_);
    auto found = segments_.upper_bound({false, position, UINT64_MAX});
    if (found != segments_.begin()) --found;
    return found == segments_.end() || found->first.cleaned ? caf::actor{} : found->second;
  }

  /// A null handle when there is none. Number 0 stands for any.
  [[nodiscard]] caf::actor at(const segment_id& id) const {
    const std::lock_guard lock(mutex_);
    const auto found = segments_.lower_bound(id);
    const segment_id last{id.cleaned, id.begin, id.number == 0 ? UINT64_MAX : id.number};
    return found == segments_.end() || found->first > last ? caf::actor{} : found->second;
  }

  [[nodiscard]] std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return segments_.size();
  }

private:
  mutable std::mutex mutex_;
  std::map<segment_id, caf::actor> segments_;  // guarded by mutex_
};

}  // namespace cairn::actors
