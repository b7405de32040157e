// Decides when the appends of a queue must wait, so that forwarding keeps their order.
//
// A forwarded append can come back, because the link refused it or its receiver no longer leads.
// Suppose that append 1 is on its way to the old leader when append 2 arrives. If 2 went to the new
// leader at once, it would be stored before the retry of 1. So a queue *stops* when one of its
// appends comes back, or when the term changes while some are in flight. It resumes once none is in
// flight. Other queues do not wait.
#pragma once

#include "storage/base/append.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <unordered_map>

namespace cairn::actors {

/// Pure; one thread. An `arrival` numbers the appends of this node in the order in which they came.
/// Memory: an entry for each queue that is stopped or has appends in flight.
class forward_order {
public:
  /// Call it before anything is sent or proposed in `term`.
  void set_term(term_id term) {
    if (term == term_) return;
    term_ = term;
    for (auto& [key, one] : queues_)
      one.is_stopped = true;
    stopped_count_ = queues_.size();
  }

  /// Follow each call with one of returned() or answered(). @pre the queue is not stopped.
  void sent(queue_key key) {
    progress& one = queues_[key];
    CAIRN_CHECK(!one.is_stopped, "an append of the stopped queue {} was forwarded", key);
    ++one.in_flight;
  }
  /// The append was not stored, and waits for another attempt.
  void returned(queue_key key) {
    progress& one = end_flight(key);
    if (!one.is_stopped) ++stopped_count_;
    one.is_stopped = true;
  }
  /// The append has its final outcome.
  void answered(queue_key key, std::uint64_t arrival, errc code) {
    progress& one = end_flight(key);
    if (code == errc::none || code == errc::outcome_unknown)
      one.last_stored = std::max(one.last_stored, arrival);
    if (one.in_flight == 0 && !one.is_stopped) queues_.erase(key);
  }

  [[nodiscard]] bool any_is_stopped() const { return stopped_count_ > 0; }
  [[nodiscard]] bool is_stopped(queue_key key) const { return of(key).is_stopped; }
  [[nodiscard]] bool has_in_flight(queue_key key) const { return of(key).in_flight > 0; }
  /// True if a later append of the queue may be stored, so that this one must not be any more.
  [[nodiscard]] bool is_overtaken(queue_key key, std::uint64_t arrival) const {
    return arrival < of(key).last_stored;
  }
  [[nodiscard]] bool any_can_resume() const {
    return std::ranges::any_of(queues_, [](const auto& one) { return one.second.in_flight == 0; });
  }
  /// Resumes and forgets the queues that have nothing in flight. Ask is_overtaken() first.
  void resume() {
    stopped_count_ -=
        std::erase_if(queues_, [](const auto& one) { return one.second.in_flight == 0; });
  }

private:
  struct progress {
    std::size_t in_flight = 0;
    std::uint64_t last_stored = 0;  // the latest arrival that is stored, or may be
    bool is_stopped = false;
  };

  [[nodiscard]] progress of(queue_key key) const {
    const auto found = queues_.find(key);
    return found == queues_.end() ? progress{} : found->second;
  }
  progress& end_flight(queue_key key) {
    progress& one = queues_[key];
    CAIRN_CHECK(one.in_flight > 0, "queue {} has no append in flight", key);
    --one.in_flight;
    return one;
  }

  term_id term_;
  std::unordered_map<queue_key, progress> queues_;
  std::size_t stopped_count_ = 0;
};

}  // namespace cairn::actors
