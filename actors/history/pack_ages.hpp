// A store may answer a write before it has synced it, and lose it in a power cut. So a pack counts
// as *settled* only when this node has known it for a while. Only the monotonic clock is used, and
// a restart begins the wait anew: neither a wrong clock nor another leader can shorten it.
#pragma once

#include "actors/state/upkeep/history_table.hpp"

#include <deque>

namespace cairn::actors {

/// Owner: one thread. Nothing here is durable.
class pack_ages {
public:
  /// With a `settle_ms` of 0 the store is trusted, and all packs are settled.
  explicit pack_ages(std::uint64_t settle_ms = 0) : settle_ms_(settle_ms) {}

  /// Call it first in each step. `packs_end` is that of the state with `head`.
  void watch(const v1::HistoryRow& head, std::uint64_t packs_end, std::uint64_t erase_within_ms,
             std::uint64_t now_ms) {
    if (is_trusted()) return;
    // Whatever has cost the store one pack may still go on.
    if (std::exchange(last_repair_, head.last_repair()) != head.last_repair()) {
      young_.clear();
      last_commit_ = job_ = end_ = 0;
    }
    if (std::exchange(last_commit_, head.last_commit()) != head.last_commit())
      young_.push_back({head.last_commit(), packs_end, now_ms});
    // Erasure waits for the packs that a rewrite has replaced.
    const std::uint64_t rewrite_ms =
        erase_within_ms == 0 ? settle_ms_ : std::min(settle_ms_, erase_within_ms / 6);
    for (const sighting& seen : young_) {
      if (now_ms - seen.at_ms < rewrite_ms) break;
      job_ = seen.last_commit;
    }
    for (; !young_.empty() && now_ms - young_.front().at_ms >= settle_ms_; young_.pop_front())
      end_ = young_.front().packs_end;
    CAIRN_CHECK(job_ <= last_commit_, "job {} has settled before its commit", job_);
  }

  [[nodiscard]] bool is_trusted() const { return settle_ms_ == 0; }
  [[nodiscard]] bool is_settled(std::uint64_t job) const { return is_trusted() || job <= job_; }
  /// Its records must also have been in the bucket for the whole wait, whatever the deadline.
  [[nodiscard]] bool is_settled(const v1::PackRow& pack) const {
    return is_settled(pack.job()) && (is_trusted() || pack.end() <= end_);
  }

private:
  struct sighting {
    std::uint64_t last_commit = 0;
    std::uint64_t packs_end = 0;
    std::uint64_t at_ms = 0;
  };

  std::uint64_t settle_ms_;
  std::deque<sighting> young_;  // the oldest first
  std::uint64_t last_commit_ = 0;
  std::uint64_t last_repair_ = 0;
  std::uint64_t job_ = 0;  // the last settled one
  std::uint64_t end_ = 0;  // of the settled positions
};

}  // namespace cairn::actors
