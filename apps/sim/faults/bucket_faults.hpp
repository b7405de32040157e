// A bucket that is down, refuses requests, loses answers, or gives wrong bytes. The cluster must
// get over these by itself.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option outage_ms{"outage_ms"};  ///< the bucket is down for a few seconds
/// One of so many requests goes wrong in each way.
inline constexpr option bucket_fault_one_in{"bucket_fault_one_in"};
/// 1: one of those ways is that a failed request takes effect later.
inline constexpr option late_changes{"late_changes"};

}  // namespace opt

[[nodiscard]] testing::bucket_faults request_faults_of(const swarm& s);

class bucket_faults final : public part {
public:
  static void draw(swarm& s, dice& d);
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::upload_ms] != 0; }
  using part::part;

  void start() override;
  void stop_faults() override { set_down(false); }
  void before_keeper(node& n) override;

private:
  void set_down(bool down);
};

}  // namespace cairn::sim
