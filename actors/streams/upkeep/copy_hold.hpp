// Postpones work that would spoil another member's copy, such as trimming the log. The member may
// never finish, so its requests cannot postpone the same work for more than a fixed time.
#pragma once

#include <cstdint>
#include <optional>

namespace cairn::actors {

/// Pure. Owner: one thread.
class copy_hold {
public:
  /// A member that has not asked for this long is not copying.
  static constexpr std::uint64_t k_silence_ns = 10'000'000'000;

  explicit copy_hold(std::uint64_t delay_ns_max) : delay_ns_max_(delay_ns_max) {}

  /// A member has asked for a portion.
  void asked(std::uint64_t now_ns) { copies_until_ns_ = now_ns + k_silence_ns; }

  /// There is work to do. True: it must wait. Once it has waited too long, or `too_costly()` was
  /// true, nothing waits again before work_is_done().
  template <class TooCostly>
  [[nodiscard]] bool postpones(std::uint64_t now_ns, TooCostly too_costly) {
    if (spent_ || now_ns >= copies_until_ns_) return false;
    if (!waits_since_ns_) waits_since_ns_ = now_ns;
    spent_ = now_ns - *waits_since_ns_ >= delay_ns_max_ || too_costly();
    return !spent_;
  }

  /// Nothing is left of the work that has waited.
  void work_is_done() {
    waits_since_ns_.reset();
    spent_ = false;
  }

private:
  std::uint64_t delay_ns_max_;
  std::uint64_t copies_until_ns_ = 0;
  std::optional<std::uint64_t> waits_since_ns_;
  bool spent_ = false;
};

}  // namespace cairn::actors
