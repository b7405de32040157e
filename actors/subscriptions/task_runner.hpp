// Does the work that the leader finds for subscriptions: ends leases and delays that are due, and
// counts the lag of new subscriptions. Whatever fails is found again at the leader's next tick.
#pragma once

#include "actors/state/subscriptions/subscription_tasks.hpp"
#include "actors/subscriptions/backlog_count.hpp"
#include "actors/subscriptions/log_access.hpp"
#include "actors/subscriptions/retention_runner.hpp"

#include <set>

namespace cairn::actors {

/// No clock, thread or CAF. Owner: the thread of its log_access, which outlives it.
class task_runner {
public:
  explicit task_runner(log_access& log) : log_(log) {}

  /// Starts those that are not running already.
  void run(const subscription_tasks& tasks);

private:
  void tick(const subscription_task& task);
  /// The leader looks too rarely to end each delay on time.
  void set_alarm(const subscription_key& of, std::uint64_t at_ms, std::uint64_t now_ms);
  void count_next();
  void count(const std::shared_ptr<backlog_count>& backlog);

  log_access& log_;
  retention_runner retention_{log_};
  std::set<std::uint64_t> ticking_;                           // ids of subscriptions
  std::set<std::uint64_t> counting_;                          // likewise
  std::vector<subscription_key> uncounted_;                   // not begun; by id
  std::set<std::pair<std::uint64_t, std::uint64_t>> alarms_;  // (id, log time)
  std::uint64_t last_counted_ = 0;
  bool scanning_ = false;  // one at a time, so that other reads have a thread
};

}  // namespace cairn::actors
