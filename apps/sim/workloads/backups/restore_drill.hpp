// Runs the real restore into a new node, and checks the result. The cluster's time stands still.
#pragma once

#include "apps/backup/restore.hpp"
#include "apps/sim/workloads/backups/restore_checker.hpp"
#include "storage/sim/sim_bucket.hpp"
#include "storage/sim/sim_random.hpp"

namespace cairn::sim {

/// The functions return what is wrong; empty: nothing.
class restore_drill {
public:
  /// `past` and `counts` outlive it.
  restore_drill(std::uint64_t seed, const cluster_past& past, counters& counts)
      : random_(seed), past_(past), counts_(counts) {}

  /// Restores the last of the backups, and then some earlier point. @pre there is one.
  [[nodiscard]] std::string from_backups(backup::target& from,
                                         std::span<const backup::manifest> taken);
  /// As if all nodes were lost now.
  [[nodiscard]] std::string from_history(const testing::sim_bucket& bucket);

private:
  [[nodiscard]] std::string to_point(backup::target& from, const backup::restore_point& point,
                                     std::uint64_t position, std::string_view kind);
  /// Gives a new node the rules and tokens of the newest backup.
  [[nodiscard]] std::string restore_access(backup::target& from);
  [[nodiscard]] std::string carry_out(backup::target& from, const backup::restore_plan& plan,
                                      restore_claim claim, std::string_view kind);

  testing::sim_random random_;
  const cluster_past& past_;
  counters& counts_;
  const std::atomic<bool> never_ = false;
  backup::pacer pace_{never_};
};

}  // namespace cairn::sim
