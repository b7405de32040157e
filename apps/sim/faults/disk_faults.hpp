// Disks that fail, fill up or hang, and flipped bits on nodes that are down.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

inline constexpr option sync_error_ms{"sync_error_ms"};  ///< a sync or a write fails once
inline constexpr option disk_full_ms{"disk_full_ms"};
inline constexpr option disk_hang_ms{"disk_hang_ms"};
inline constexpr option bit_flip_ms{"bit_flip_ms"};

}  // namespace opt

class disk_faults final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;

private:
  void fail_once();
  void fill();
  void hang();
  void flip_bit();
};

}  // namespace cairn::sim
