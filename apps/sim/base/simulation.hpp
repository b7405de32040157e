// What every run has: virtual time, a trace, and its first failure.
#pragma once

#include "apps/sim/base/counters.hpp"
#include "apps/sim/base/scheduler.hpp"
#include "apps/sim/base/trace.hpp"

#include <string>

namespace cairn::sim {

/// After the faults, whatever a run waits for must happen within this time.
inline constexpr std::uint64_t k_liveness_ns = 60 * k_ns_per_s;

/// Owner: one thread. After a failure nothing more is checked, so callers simply return.
class simulation {
public:
  explicit simulation(std::uint64_t seed) : random(seed), time(random.next()) {}

  [[nodiscard]] std::uint64_t now_ns() const { return time.now_ns(); }
  void after(std::uint64_t delay_ns, scheduler::action what) {
    time.after(delay_ns, std::move(what));
  }
  /// Runs the events before that time, unless one fails.
  void run_to(std::uint64_t end_ns);
  /// Runs events, and asks `holds` every 20 ms. The run fails if that takes k_liveness_ns. `what`
  /// is static text, such as "waits for a leader". Returns ok().
  bool run_until(const char* what, const std::function<bool()>& holds);

  /// Adds an event to the trace. `what` is static text that names it and its numbers. `who` is a
  /// node's number, or 0.
  void note_of(std::uint64_t who, std::string_view what, std::uint64_t a, std::uint64_t b,
               std::uint64_t c) {
    trace_.add(now_ns(), who, what, a, b, c);
  }
  void note(std::string_view what, std::uint64_t a = 0, std::uint64_t b = 0, std::uint64_t c = 0) {
    note_of(0, what, a, b, c);
  }
  [[nodiscard]] const trace& events() const { return trace_; }

  /// A guarantee is violated, unless `why` is empty. Only the first one counts.
  void fail(const std::string& why, std::uint64_t who = 0);
  [[nodiscard]] bool ok() const { return failure_.empty(); }
  [[nodiscard]] const std::string& failure() const { return failure_; }

  testing::sim_random random;  ///< for the cluster; each part has its own
  scheduler time;
  counters counts;

private:
  trace trace_;
  std::string failure_;
};

}  // namespace cairn::sim
