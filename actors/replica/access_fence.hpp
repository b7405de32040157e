// Each node checks permissions by its own copy of the rules and tokens. This keeps a member that
// has missed a revocation from writing for the revoked client. An epoch is an
// access_table::epoch().
#pragma once

#include <cstdint>

namespace cairn::actors {

/// Healthy members learn of a change a moment after the leader, so an old epoch still passes for
/// one to two steps. Pure. Owner: one thread.
class access_fence {
public:
  /// Two of them end before a change stops waiting for a member.
  static constexpr std::uint64_t k_step_ns = 800'000'000;

  /// Call it at each tick, with the applied epoch.
  void advance(std::uint64_t epoch, std::uint64_t now_ns) {
    if (now_ns < next_step_ns_) return;
    lowest_ = next_step_ns_ == 0 ? epoch : next_lowest_;
    next_lowest_ = epoch;
    next_step_ns_ = now_ns + k_step_ns;
  }
  /// Ends the grace. Call it when a member returns, because no change has waited for that one.
  void close(std::uint64_t epoch) { lowest_ = next_lowest_ = epoch; }

  /// 0: the write has needed no permission.
  [[nodiscard]] bool admits(std::uint64_t epoch) const { return epoch == 0 || epoch >= lowest_; }

private:
  std::uint64_t lowest_ = 0;
  std::uint64_t next_lowest_ = 0;
  std::uint64_t next_step_ns_ = 0;
};

}  // namespace cairn::actors
