// Blocking reads from the simulated cluster, for code that expects them. While it waits for a page,
// it runs the world's events itself. One of those may start another blocking read.
#pragma once

#include "apps/sim/base/swarm.hpp"
#include "apps/sim/cluster/machine.hpp"

namespace cairn::sim {

/// What an operator needs of the world. All outlive the operator.
struct operator_surroundings {
  const swarm& config;
  scheduler& time;
  const std::string& failure;  ///< of the run; empty: none
  /// Runs something on some machine soon, or never.
  std::function<void(std::function<void(machine&)>)> visit;
  std::function<void(const std::string&)> fail;
};

/// It uses the machines' consumer_port.
class page_reader {
public:
  /// Its time ends with the faults. `around` outlives it.
  page_reader(std::uint64_t seed, const operator_surroundings& around)
      : random_(seed), world_(around), end_ns_(around.config.fault_ms * k_ns_per_ms) {}

  /// Calls `work` after pauses of about this length, until its time ends.
  void repeat(std::uint64_t pause_ms, const std::function<void()>& work);
  /// Gives it more time, in which it neither pauses nor gives up.
  void insist_for(std::uint64_t time_ns);
  /// Each page may come from another node, and much may happen between two of them. Fails with the
  /// last error of several nodes, or with unavailable.
  [[nodiscard]] result<shared_bytes> read(const read_request& request);

private:
  /// Runs the world for this long, or until `done`.
  void wait(std::uint64_t wait_ns, const std::function<bool()>& done);

  testing::sim_random random_;
  const operator_surroundings& world_;
  std::uint64_t end_ns_;
  bool insists_ = false;
};

}  // namespace cairn::sim
