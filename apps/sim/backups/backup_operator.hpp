// An operator who takes real backups of the simulated cluster, and tries each with restores.
//
// A backup blocks, so it runs the world's events itself while it waits for a page. The threads that
// it starts touch only its target, which has no faults and no clock. So the seed still determines
// the run.
#pragma once

#include "apps/sim/backups/restore_drill.hpp"
#include "apps/sim/machine.hpp"
#include "apps/sim/swarm.hpp"

namespace cairn::sim {

/// It uses the machines' consumer_port, and must outlive the scheduler's last event.
class backup_operator {
public:
  /// All outlive the operator.
  struct surroundings {
    const swarm& config;
    scheduler& time;
    const model& streams;
    const testing::sim_bucket* history;  ///< may be null
    const std::string& failure;          ///< of the run; empty: none
    /// Runs something on some machine soon, or never.
    std::function<void(std::function<void(machine&)>)> visit;
    std::function<void(const std::string&)> fail;
  };

  /// Starts it. It works until the faults stop. @pre nothing is committed yet.
  backup_operator(std::uint64_t seed, surroundings around);
  backup_operator(backup_operator&&) = delete;

  /// The next committed entry. @pre the model has applied it.
  void apply(const raft::entry& e) { past_.apply(e); }
  /// Takes a last backup, which must succeed. @pre the cluster is well.
  void finish();

  [[nodiscard]] const backup_counts& counts() const { return counts_; }

private:
  void back_up_later();
  void back_up();
  [[nodiscard]] result<shared_bytes> read_page(const read_request& request);
  /// Runs the world for this long, or until `done`.
  void wait(std::uint64_t wait_ns, const std::function<bool()>& done);
  /// Fails the run, unless `wrong` is empty.
  void report(const std::string& wrong) const;

  testing::sim_random random_;
  surroundings world_;
  cluster_past past_;
  backup_counts counts_;
  restore_drill restores_;
  testing::sim_env target_clock_;
  testing::sim_bucket target_{target_clock_};
  std::vector<backup::manifest> taken_;
  std::uint64_t end_ns_;  // a backup is interrupted then
  bool is_last_ = false;
};

}  // namespace cairn::sim
