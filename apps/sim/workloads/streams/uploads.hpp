// With right clocks and good disks, all records must reach the bucket, and then leave the nodes.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

class uploads final : public part {
public:
  [[nodiscard]] static bool is_on(const swarm& s) { return s[opt::upload_ms] != 0; }
  using part::part;

  /// After it, the keepers rest.
  void settle() override;
};

}  // namespace cairn::sim
