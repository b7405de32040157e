#include "net/webhook/refusals.hpp"

#include <algorithm>

namespace cairn::net::webhook {

void refusals::accept(record which, std::uint64_t request) {
  if (blamed_.erase(which) > 0) return acquit_all();
  accepted_.front() = std::max(accepted_.front(), request);
  std::ranges::sort(accepted_);
}

bool refusals::refuse(record which, std::uint64_t request, time_point now) {
  const auto known = blamed_.find(which);
  if (known == blamed_.end()) {
    if (blamed_.empty()) trial_ends_.reset();
    if (!is_full()) blamed_.emplace(which, false);
    doubted_ = std::max(doubted_, request);
    doubted_until_ = last_request_;
    return false;
  }
  // Requests overtake each other. So of those that ran beside a refusal, a single one proves
  // nothing.
  const bool works = accepted_.back() > doubted_until_ || accepted_.front() > doubted_;
  if (works && !trial_ends_) trial_ends_ = now + k_trial_time;
  known->second = works && now >= trial_ends_;
  return known->second;
}

void refusals::acquit_all() {
  doubted_ = doubted_until_ = last_request_;
  trial_ends_.reset();
}

void refusals::clear() {
  blamed_.clear();
  acquit_all();
}

bool refusals::waits(record which) const {
  const auto known = blamed_.find(which);
  return known != blamed_.end() && !known->second;
}

std::uint64_t refusals::waiting() const {
  return static_cast<std::uint64_t>(
      std::ranges::count_if(blamed_, [](const auto& one) { return !one.second; }));
}

}  // namespace cairn::net::webhook
