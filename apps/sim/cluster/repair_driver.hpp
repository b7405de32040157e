// Stands for the RepairActor: scrubs a node's log, and gets damaged entries from the other nodes.
#pragma once

#include "actors/replica/log_repair.hpp"
#include "apps/sim/base/network.hpp"

namespace cairn::sim {

class node;

/// Ends with the node's process. It takes the bits that are repaired out of node::rot.
class repair_driver {
public:
  explicit repair_driver(node& of);

  void deliver(const packet& p);

  actors::log_repair log;

private:
  void drive_later();
  void drive();

  node& node_;
};

}  // namespace cairn::sim
