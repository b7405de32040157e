#pragma once
// Chooses the next member to probe. Each member is probed once per round, in an order that is
// shuffled for each round; new members get a random place (SWIM 4.3). So every member notices a
// failure within two rounds, and the first one does so after e/(e-1) periods on average.

#include "actors/swim/types.hpp"

#include <string>
#include <vector>

namespace cairn::swim {

class probe_schedule {
public:
  /// @pre `node` is not in the schedule.
  void add(const std::string& node, random_source& random);
  /// No effect if `node` is not in the schedule.
  void remove(const std::string& node);
  /// Empty if there is no member to probe.
  [[nodiscard]] std::string next(random_source& random);
  [[nodiscard]] std::size_t size() const { return order_.size(); }

private:
  std::vector<std::string> order_;
  std::size_t at_ = 0;  // the next to probe; earlier ones had their turn in this round
};

}  // namespace cairn::swim
