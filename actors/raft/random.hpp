#pragma once
// The core's source of random numbers. It is injected, so that a run can be repeated.

#include <cstdint>

namespace cairn::raft {

/// Belongs to the core's owner and must outlive the core. Called only by the core's constructor and
/// step().
class random_source {
public:
  virtual ~random_source() = default;
  /// Returns 64 uniformly distributed bits.
  [[nodiscard]] virtual std::uint64_t next() = 0;
};

}  // namespace cairn::raft
