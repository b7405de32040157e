// The reads that retention needs, because applying reads no records: it counts the streams of a
// retention_table, and checks the waiting rows that a gone_watch suspects. It commits what it
// finds.
#pragma once

#include "actors/state/subscriptions/subscription_tasks.hpp"
#include "actors/subscriptions/log_access.hpp"

#include <deque>
#include <set>

namespace cairn::actors {

class retention_count;

/// No clock, thread or CAF. Owner: the thread of its log_access, which outlives it. What it finds
/// stays true, so it may go on after its node has stopped leading.
class retention_runner {
public:
  explicit retention_runner(log_access& log) : log_(log) {}

  void run(const subscription_tasks& tasks);

private:
  void start_counts();
  void count(const std::shared_ptr<retention_count>& one, std::uint64_t begun_ns);
  void rest(std::uint64_t stream_id, std::chrono::nanoseconds length);
  void start_checks();
  void checked(const gone_check& check, const read_outcome& got);
  void end_check(const gone_check& check, errc code);

  log_access& log_;
  std::deque<std::shared_ptr<const retention_task>> uncounted_;
  std::set<std::uint64_t> streams_;  // that wait there, are being counted, or rest
  int counting_ = 0;
  std::deque<gone_check> unchecked_;
  std::set<gone_check::key_type> checks_;  // likewise
  int checking_ = 0;
};

}  // namespace cairn::actors
