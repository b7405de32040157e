// Refuses appends that would join a standing queue. Clients that give up and retry would otherwise
// keep the disk busy with appends that nobody waits for. A burst of patient clients only waits.
#pragma once

#include "storage/base/shared_limit.hpp"

#include <unordered_map>

namespace cairn::actors {

/// Judges each subject alone; clients without one count together. Pure. Owner: one thread. Times
/// must not go back.
class overload_guard {
public:
  /// After its clients have given up, its subject's queue is kept short for this long.
  static constexpr std::uint64_t k_wary_ns = 30'000'000'000;

  /// A queue is short if it can be stored within `short_ns`. @pre it is positive.
  explicit overload_guard(std::uint64_t short_ns) : short_ns_(short_ns) {}

  [[nodiscard]] bool refuses(subject_id who, std::uint64_t bytes, std::uint64_t now_ns);
  /// Call both once for each append that the node takes.
  void admitted(subject_id who, std::uint64_t bytes, std::uint64_t now_ns);
  void answered(subject_id who, std::uint64_t bytes, bool is_stored, std::uint64_t now_ns);
  /// An append has timed out, or its client has left. Call it at most once, before answered().
  void gave_up(subject_id who, std::uint64_t bytes, std::uint64_t waited_ns, std::uint64_t now_ns);

private:
  struct subject {
    std::uint64_t held_appends = 0;
    std::uint64_t held_bytes = 0;
    std::uint64_t held_since_ns = 0;
    std::uint64_t wary_to_ns = 0;
    std::uint64_t period = 0;
    std::uint64_t stored_bytes = 0;         // in that period
    std::uint64_t stored_before_bytes = 0;  // in the one before
    std::uint64_t lost_appends = 0;         // given up, each within a period of the one before
    std::uint64_t lost_bytes = 0;
    std::uint64_t last_lost_ns = 0;
  };

  [[nodiscard]] std::uint64_t period_ns() const;
  void advance(subject& one, std::uint64_t now_ns) const;

  const std::uint64_t short_ns_;
  std::unordered_map<subject_id, subject> subjects_;
  std::uint64_t sweep_ns_ = 0;
};

}  // namespace cairn::actors
