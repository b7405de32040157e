// The figures that the guards of a copy see, as a model. No node enforces them.
//
// The rule: no page is written that exceeds what is free under `retention_bytes`, and no copy is
// refused while there is plenty of space.
#pragma once

#include "apps/copy/cluster_access.hpp"
#include "storage/sim/sim_random.hpp"

namespace cairn::sim {

/// For one copy whose streams all count against `retention_bytes`. One thread at a time.
class copy_limits {
public:
  static constexpr std::uint64_t k_plenty_bytes = std::uint64_t{1} << 40U;

  /// There is plenty of space.
  copy_limits() = default;
  /// Space may be short from the start, or clients may take it during the copy.
  explicit copy_limits(testing::sim_random& random);

  /// Adds the figures. With `is_binding`, a page that does not fit fails with errc::internal.
  /// The result refers to this.
  [[nodiscard]] copying::cluster_access around(copying::cluster_access cluster, bool is_binding);
  /// If a lack of space explains the outcome, frees space as an operator would, and returns true.
  [[nodiscard]] bool relieve(const status& outcome);

  std::uint64_t free_bytes = k_plenty_bytes;  ///< under `retention_bytes`
  std::uint64_t disk_bytes = k_plenty_bytes;
  std::uint64_t quota_bytes = k_plenty_bytes;
  std::uint64_t commands_until_full = UINT64_MAX;  ///< then clients take all `free_bytes`
};

}  // namespace cairn::sim
