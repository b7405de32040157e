// Looks after leases while their answer is on its way to the worker.
//
// Invariant: the time that sending takes is not the worker's, and an answer that is not sent
// completely uses no attempt.
#pragma once

#include "actors/subscriptions/log_access.hpp"

#include <list>

namespace cairn::actors {

/// Owner: the thread of its log_access, which outlives it.
class answer_watch {
public:
  explicit answer_watch(log_access& log) : log_(log) {}

  /// `returns`: see return_of(). @pre it has acks, and `fate` is not null.
  void add(v1::ConsumerCommand returns, std::shared_ptr<const answer_fate> fate);

private:
  struct open_answer {
    v1::ConsumerCommand returns;
    std::shared_ptr<const answer_fate> fate;
    std::uint64_t hold_at_ns = 0;
    bool is_held = false;
  };

  /// True: it needs no further look.
  bool settle(open_answer& answer);
  void look_soon();

  log_access& log_;
  std::list<open_answer> open_;  // a timer runs exactly while there are any
};

}  // namespace cairn::actors
