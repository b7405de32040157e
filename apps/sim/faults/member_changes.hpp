// An operator who adds and removes members at random, and moves the leadership.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {
namespace opt {

/// With founders, it only says that members change; the member_replacer does that.
inline constexpr option member_ms{"member_ms"};
/// Only so many nodes start as voters, and the others replace them one by one. It takes the place
/// of `voters`.
inline constexpr option founders{"founders"};
inline constexpr option transfer_ms{"transfer_ms"};

}  // namespace opt

class member_changes final : public part {
public:
  static void draw(swarm& s, dice& d);
  using part::part;

  void start() override;

private:
  void change();
  [[nodiscard]] raft::node_id any_id();
};

}  // namespace cairn::sim
