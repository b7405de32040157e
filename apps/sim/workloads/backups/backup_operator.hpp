// An operator who takes real backups of the simulated cluster, and tries each with restores.
//
// The threads that a backup starts touch only its target, which has no faults and no clock. So the
// seed still determines the run.
#pragma once

#include "apps/sim/cluster/page_reader.hpp"
#include "apps/sim/workloads/backups/restore_drill.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option backup_ms{"backup_ms"};

}  // namespace opt

class backup_operator final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::backup_ms] != 0; }
  using part::part;

  void start() override;
  /// Takes a last backup, which must succeed.
  void settle() override;
  void after_commit(const raft::entry& e) override { past_.apply(e); }

private:
  void back_up();
  /// Fails the run, unless `wrong` is empty.
  void report(const std::string& wrong) const;

  cluster_past past_{model_};
  restore_drill restores_{random_.next(), past_, counts_};
  testing::sim_env target_clock_;
  testing::sim_bucket target_{target_clock_};
  std::vector<backup::manifest> taken_;
  page_reader pages_{random_.next(), cluster_, *this};
  bool is_last_ = false;
};

}  // namespace cairn::sim
