// An operator who takes real backups of the simulated cluster, and tries each with restores.
//
// The threads that a backup starts touch only its target, which has no faults and no clock. So the
// seed still determines the run.
#pragma once

#include "apps/sim/cluster/page_reader.hpp"
#include "apps/sim/workloads/backups/restore_drill.hpp"

namespace cairn::sim {

/// It uses the machines' consumer_port, and must outlive the scheduler's last event.
class backup_operator {
public:
  /// Starts it. It works until the faults stop. `streams` and `history`, which may be null, outlive
  /// it. @pre nothing is committed yet.
  backup_operator(std::uint64_t seed, operator_surroundings around, const model& streams,
                  const testing::sim_bucket* history);
  backup_operator(backup_operator&&) = delete;

  /// The next committed entry. @pre the model has applied it.
  void apply(const raft::entry& e) { past_.apply(e); }
  /// Takes a last backup, which must succeed. @pre the cluster is well.
  void finish();

  [[nodiscard]] const backup_counts& counts() const { return counts_; }

private:
  void back_up();
  /// Fails the run, unless `wrong` is empty.
  void report(const std::string& wrong) const;

  testing::sim_random random_;
  operator_surroundings world_;
  const testing::sim_bucket* history_;
  cluster_past past_;
  backup_counts counts_;
  restore_drill restores_;
  testing::sim_env target_clock_;
  testing::sim_bucket target_{target_clock_};
  std::vector<backup::manifest> taken_;
  page_reader pages_;
  bool is_last_ = false;
};

}  // namespace cairn::sim
