// Stands for the StreamsActor: gives a node's stream_store its turns and its packets.
#pragma once

#include "apps/sim/base/network.hpp"
#include "storage/sim/sim_env.hpp"

namespace cairn::sim {

class node;

/// Ends with the node's process.
class upkeep_driver {
public:
  explicit upkeep_driver(node& of) : node_(of) { drive_after(0); }

  /// Replaces the turn that is planned.
  void drive_after(std::uint64_t delay_ns);
  /// The node may crash.
  void deliver(const packet& p);
  /// The node crashes in its next turn, after so many operations of the disk.
  void crash_in_turn(std::uint64_t operations, testing::crash_keep keep);

private:
  void drive();

  node& node_;
  std::uint64_t alarm_ = 0;  // the number of the planned turn
  std::optional<testing::crash_keep> crash_;
};

}  // namespace cairn::sim
