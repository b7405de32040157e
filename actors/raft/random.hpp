#pragma once
// Where the core's random numbers come from: injected, so that a run can be repeated.

#include <cstdint>

namespace cairn::raft {

/// Belongs to the core's owner and must outlive the core. Called only by the core's constructor and
/// step().
class random_source {
public:
  virtual ~random_source() = default;
  /// Any 64 bits, uniformly.
  [[nodiscard]] virtual std::uint64_t next() = 0;
};

}  // namespace cairn::raft
