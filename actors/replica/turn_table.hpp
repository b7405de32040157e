// The order in which a leader serves its clients' queues: self-clocked fair queueing, by bytes.
// Each append gets a place, and the lowest goes first. So busy queues get equal shares, and a
// queue that sends little goes ahead of them.
#pragma once

#include "storage/base/append.hpp"

#include <algorithm>
#include <unordered_map>

namespace cairn::actors {

/// Of an append that waits.
struct turn {
  std::uint64_t place = UINT64_MAX;
  std::uint32_t first_ticks = 0;  ///< for which it has been the first of its queue
};

/// Pure; one thread. Times must not go back. Memory: an entry for each queue of the last seconds.
///
/// Invariant: the places of one queue rise, so its appends keep their order.
class turn_table {
public:
  /// A queue is light if another one has this many times its unanswered bytes.
  static constexpr std::uint64_t k_heavy_factor = 4;

  /// A large append beside many busy queues could wait beyond its deadline. So the first of a queue
  /// counts as half its size after each `halving_ticks`. @pre that is positive.
  explicit turn_table(std::uint32_t halving_ticks) : halving_ticks_(halving_ticks) {}

  [[nodiscard]] turn next_turn(queue_key key, std::uint64_t bytes);
  /// For a write that neither overtakes nor is overtaken.
  [[nodiscard]] turn barrier() { return {reached_ = ++highest_}; }
  /// Later places count from the middle of this append. From its end, a small one would go behind
  /// all large ones that have the same place.
  void reached(const turn& served, std::uint64_t bytes) {
    reached_ = std::max(reached_, served.place - std::min(served.place, bytes / 2));
  }

  /// Appends that time out or are forwarded leave gaps, which their queue must not pay for. So call
  /// this at each tick, and then review() for all that still wait, in their order.
  void begin_review(std::uint64_t now_ns);
  /// Never moves it back.
  void review(queue_key key, std::uint64_t bytes, turn& waiting);

  /// Call both once for each append of a client.
  void arrived(queue_key key, std::uint64_t bytes);
  void answered(queue_key key, std::uint64_t bytes, std::uint64_t now_ns);
  /// True if a light queue has lately written beside a heavy one.
  [[nodiscard]] bool is_contended(std::uint64_t now_ns) const { return now_ns < contended_to_ns_; }

private:
  struct load {
    std::uint64_t held_bytes = 0;
    std::uint64_t peak_bytes = 0;  // of held_bytes; it halves in each period
    bool was_used = true;          // in this period
  };

  const std::uint32_t halving_ticks_;
  std::unordered_map<queue_key, std::uint64_t> last_places_;  // since the last review
  std::uint64_t reached_ = 0;
  std::uint64_t highest_ = 0;

  std::unordered_map<queue_key, load> loads_;
  std::uint64_t heaviest_bytes_ = 0;  // the largest peak
  std::uint64_t contended_to_ns_ = 0;
  std::uint64_t period_end_ns_ = 0;
};

}  // namespace cairn::actors
