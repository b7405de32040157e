// The budgets of searches that stop after some work, and resume later. A result must not depend on
// where a search has stopped. Real budgets are too large for a test to reach often, so tests and
// the simulator lower them. docs/internals/reads.md lists the searches.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

namespace cairn::actors {

/// While it lives, it chooses the budgets of all searches on its thread. A node never has one.
/// Owner: that thread. If there are several, the newest decides, and must end first.
class budget_override {
public:
  /// `choose` is called for each budget, also under the state's lock.
  explicit budget_override(std::function<std::uint64_t()> choose)
      : choose_(std::move(choose)), outer_(std::exchange(current_, this)) {}
  ~budget_override() { current_ = outer_; }
  budget_override(const budget_override&) = delete;
  budget_override& operator=(const budget_override&) = delete;

  /// UINT64_MAX if this thread has no override.
  [[nodiscard]] static std::uint64_t next() {
    return current_ == nullptr ? UINT64_MAX : current_->choose_();
  }

private:
  static inline thread_local const budget_override* current_ = nullptr;
  std::function<std::uint64_t()> choose_;
  const budget_override* outer_;
};

/// Returns `normal` in a node. In a test, each call may return another value from `least` to
/// `normal`, and the search must advance with any of them. @pre least <= normal
[[nodiscard]] inline std::uint64_t search_budget(std::uint64_t normal, std::uint64_t least = 1) {
  return std::clamp(budget_override::next(), least, normal);
}

}  // namespace cairn::actors
