// Wall clocks that jump. While a majority is right, a leader must stamp records with the true time,
// whatever its own clock says.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option clock_jump_ms{"clock_jump_ms"};
/// The first clocks, fewer than half of the voters', are wrong by up to a year or in 1970, from the
/// start or later. 0: any clock jumps by up to an hour.
inline constexpr option wrong_clocks{"wrong_clocks"};

}  // namespace opt

/// A leader's clock may be this far ahead without being corrected (log_clock.hpp).
inline constexpr unix_ms k_ahead_max_ms = 1'000;

/// True if the clocks of a majority are always right. Otherwise the only guarantee is that
/// timestamps never decrease.
[[nodiscard]] inline bool has_true_time(const swarm& s) {
  return s[opt::clock_jump_ms] == 0 || s[opt::wrong_clocks] != 0;
}

class clock_faults final : public part {
public:
  static void draw(swarm& s, dice& d);
  clock_faults(cluster& of, std::uint64_t seed);

  void start() override;
  void persisted(node& n, const raft::persist_batch& batch) override;

private:
  void jump();
};

}  // namespace cairn::sim
