// All faults, workloads and checks that a run can have.
#pragma once

#include "apps/sim/cluster/part.hpp"

namespace cairn::sim {

struct part_kind {
  std::string_view name;  ///< seeds its generators
  void (*draw)(swarm&, dice&);
  bool (*is_on)(const swarm&);
  std::unique_ptr<part> (*make)(cluster&, std::uint64_t seed);
};

/// In the order in which they are drawn, started, told of events, and settled.
[[nodiscard]] std::span<const part_kind> part_kinds();

}  // namespace cairn::sim
