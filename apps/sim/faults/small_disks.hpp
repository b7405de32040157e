// Disks that stop growing, and copies that fail. Such a member must harm no other.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

/// Fewer than half of the voters. After the faults they get only what the live records need.
inline constexpr option small_disks{"small_disks"};
/// Of the chunks of copies arrive incomplete.
inline constexpr option failed_copy_percent{"failed_copy_percent"};

}  // namespace opt

/// More than a run takes in the log and in its table, besides its records.
inline constexpr std::uint64_t k_run_overhead_bytes = 200;

class small_disks final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;
  void stop_faults() override { fit(); }
  void configure(const node& n, node_config& config) const override;
  void after_upkeep(node& n, actors::stream_effects& out) override;

private:
  void stop_growth(node& n);
  void fit();
  [[nodiscard]] std::uint64_t live_bytes() const;

  std::set<raft::node_id> got_room_;
};

}  // namespace cairn::sim
