// All faults, workloads and checks that a run can have.
#pragma once

#include "apps/sim/cluster/part.hpp"
#include "storage/base/checksum.hpp"

namespace cairn::sim {

struct part_kind {
  std::string_view name;  ///< seeds its generators
  void (*draw)(swarm&, dice&);
  bool (*is_on)(const swarm&);
  std::unique_ptr<part> (*make)(cluster&, std::uint64_t seed);

  /// A new part leaves the generators of the others as they are.
  [[nodiscard]] std::uint64_t seed_in(std::uint64_t run_seed) const {
    return checksum64(as_byte_span(name), run_seed);
  }
};

/// In the order in which they are drawn, started, told of events, and settled.
[[nodiscard]] std::span<const part_kind> part_kinds();

}  // namespace cairn::sim
