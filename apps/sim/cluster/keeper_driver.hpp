// Stands for the HistoryActor: gives a node's history_keeper its turns, and checks the bucket.
#pragma once

#include "actors/history/history_keeper.hpp"

namespace cairn::sim {

class node;

/// Ends with the node's process.
class keeper_driver {
public:
  explicit keeper_driver(node& of);

  /// For the outcome of a command.
  [[nodiscard]] bool is_waiting() const { return is_waiting_; }

private:
  void drive_after(std::uint64_t delay_ns);
  void drive();
  void send(append_item command);

  node& node_;
  actors::history_keeper keeper_;
  std::uint64_t alarm_ = 0;  // the number of the planned turn
  bool is_waiting_ = false;
};

}  // namespace cairn::sim
