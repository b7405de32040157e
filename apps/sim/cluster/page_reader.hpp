// Blocking reads from the simulated cluster, for code that expects them. While it waits for a page,
// it runs the cluster's events itself. One of those may start another blocking read.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

class page_reader {
public:
  /// Its time ends with the faults. The references outlive it.
  page_reader(std::uint64_t seed, cluster& of, part& reader)
      : random_(seed),
        cluster_(of),
        reader_(reader),
        end_ns_(of.options[opt::fault_ms] * k_ns_per_ms) {}

  /// Calls `work` after pauses of about this length, until its time ends.
  void repeat(std::uint64_t pause_ms, const std::function<void()>& work);
  /// Gives it more time, in which it neither pauses nor gives up.
  void insist_for(std::uint64_t time_ns);
  /// Each page may come from another node, and much may happen between two of them. Fails with the
  /// last error of several nodes, or with unavailable.
  [[nodiscard]] result<shared_bytes> read(const read_request& request);

private:
  /// Runs the cluster for this long, or until `done`.
  void wait(std::uint64_t wait_ns, const std::function<bool()>& done);

  testing::sim_random random_;
  cluster& cluster_;
  part& reader_;
  std::uint64_t end_ns_;
  bool insists_ = false;
};

}  // namespace cairn::sim
