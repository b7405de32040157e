#pragma once
// Maps offsets to SegmentActors. The LogActor writes it; ports read it.

#include "storage/base/ids.hpp"

#include <algorithm>
#include <caf/actor.hpp>
#include <mutex>
#include <vector>

namespace cairn::actors {

/// Thread-safe. Asked only for reads that miss the page cache, so a lock is good enough.
class segment_directory {
public:
  void put(log_index base_index, record_offset base_offset, caf::actor segment) {
    const std::lock_guard lock(mutex_);
    const auto at = lower_bound(base_index);
    if (at != segments_.end() && at->base_index == base_index) {
      at->actor = std::move(segment);
    } else {
      segments_.insert(at, {base_index, base_offset, std::move(segment)});
    }
  }

  void remove(log_index base_index) {
    const std::lock_guard lock(mutex_);
    const auto at = lower_bound(base_index);
    if (at != segments_.end() && at->base_index == base_index) segments_.erase(at);
  }

  void clear() {
    const std::lock_guard lock(mutex_);
    segments_.clear();
  }

  /// The last segment that begins at or before `offset`, else the lowest; a null handle when there
  /// is none. Earlier ones that begin at the same offset hold no records.
  [[nodiscard]] caf::actor find(record_offset offset) const {
    const std::lock_guard lock(mutex_);
    if (segments_.empty()) return {};
    const auto next = std::ranges::upper_bound(segments_, offset, {}, &entry::base_offset);
    return next == segments_.begin() ? next->actor : std::prev(next)->actor;
  }

  /// The segment with this base index; a null handle when there is none.
  [[nodiscard]] caf::actor at(log_index base_index) const {
    const std::lock_guard lock(mutex_);
    const auto at = std::ranges::lower_bound(segments_, base_index, {}, &entry::base_index);
    return at != segments_.end() && at->base_index == base_index ? at->actor : caf::actor{};
  }

  [[nodiscard]] std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return segments_.size();
  }

private:
  struct entry {
    log_index base_index;
    record_offset base_offset;
    caf::actor actor;
  };

  std::vector<entry>::iterator lower_bound(log_index base_index) {
    return std::ranges::lower_bound(segments_, base_index, {}, &entry::base_index);
  }

  mutable std::mutex mutex_;
  std::vector<entry> segments_;  // ascending, as are their offsets; guarded by mutex_
};

}  // namespace cairn::actors
