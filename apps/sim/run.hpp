#pragma once
// Runs one seed. Faults are injected for a while. Then they stop, and the cluster must recover
// within bounded time. The seed and the changes to its swarm determine the whole run.

#include "apps/sim/base/counters.hpp"
#include "apps/sim/base/swarm.hpp"
#include "storage/base/result.hpp"

namespace cairn::sim {

struct run_report {
  std::string broken;  ///< the first violated guarantee; empty: none
  std::uint64_t trace_hash = 0;
  std::uint64_t event_count = 0;
  std::uint64_t virtual_ns = 0;
  counters counts{};
  std::string last_events{};  ///< only after a violation
};

struct run_choice {
  std::uint64_t seed = 1;
  /// Changes to the drawn swarm, separated by spaces or commas, and applied in order.
  /// `NAME=NUMBER` sets a parameter. `calm` resets all to their defaults, and `NAME` alone gives
  /// one its drawn value again. The others are lowered or turned off where a number requires it.
  std::string changes{};
  std::uint64_t nodes = 0;  ///< 3 to 7, or 0: drawn from the seed

  /// The `cairn sim` command for this run.
  [[nodiscard]] std::string command() const;
};

struct seed_result {
  run_choice choice;
  swarm config;
  run_report report;

  [[nodiscard]] bool ok() const { return report.broken.empty(); }
  /// The report of a failed run.
  [[nodiscard]] std::string failure_text() const;
};

// invalid_argument: an unknown name, a number out of its range, or two that exclude each other.
[[nodiscard]] result<swarm> swarm_of(const run_choice& choice);
[[nodiscard]] result<seed_result> run_seed(const run_choice& choice);

}  // namespace cairn::sim
