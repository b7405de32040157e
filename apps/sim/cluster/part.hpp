// A part of a run: a fault, a workload or a check. To add one, derive from `part`, and add a line
// to apps/sim/parts.cpp.
#pragma once

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {

/// A run calls these functions in the order of their declarations, each on all its parts. A part
/// lives as long as the cluster has events. Its checks fail the run.
class part : public observer {
public:
  /// Sets all options that it owns. It may read those of earlier parts.
  static void draw(swarm& /*s*/, dice& /*d*/) {}
  /// False: the run does not need it.
  [[nodiscard]] static bool is_on(const swarm& /*s*/) { return true; }

  /// No node runs yet. `seed` is for its own generator.
  part(cluster& of, std::uint64_t seed)
      : cluster_(of), options_(of.options), model_(of.records), counts_(of.counts), random_(seed) {}
  part(part&&) = delete;

  /// The nodes have started.
  virtual void start() {}
  /// The faults have stopped, and the nodes are about to return.
  virtual void stop_faults() {}
  /// Runs the cluster until its work is done. Earlier parts have settled.
  virtual void settle() {}
  /// Time stands still. @pre the member is ready, and has applied all.
  virtual void check_member(node& /*n*/) {}
  virtual void check() {}
  /// Adds figures that it has anyway. For others, use counts_ at each event.
  virtual void count(counters& /*to*/) const {}
  /// Lines for the report of a failure.
  [[nodiscard]] virtual std::string describe() const { return {}; }

  /// One that is up, if there is any.
  [[nodiscard]] node& any_node();
  [[nodiscard]] node& leader_or_any();
  /// Schedules `what` on the leader or a random node. Dropped if that node is down or stops first.
  void visit(std::function<void(node&)> what);

protected:
  /// Calls `what` at random intervals with this mean, until the faults stop.
  void every(const option& interval_ms, std::function<void()> what);
  /// Sends the command to any node, and ignores the answer. The model shows its effect.
  void send(const proto::command& c);
  [[nodiscard]] bool has(const option& which) const { return options_[which] != 0; }
  [[nodiscard]] std::uint64_t ns_of(const option& ms) const { return options_[ms] * k_ns_per_ms; }
  [[nodiscard]] bool chance(const option& percent) {
    return random_.below(100) < options_[percent];
  }
  /// @pre the run has such a part, and it comes earlier.
  template <class Part>
  [[nodiscard]] Part& earlier() const {
    Part* const found = cluster_.find<Part>();
    CAIRN_CHECK(found != nullptr, "a part comes before one that it needs");
    return *found;
  }

  cluster& cluster_;
  const swarm& options_;
  const model& model_;
  counters& counts_;
  testing::sim_random random_;
};

}  // namespace cairn::sim
