#include "actors/replica/lag_meter.hpp"

#include <algorithm>
#include <utility>

namespace cairn::actors {
namespace {

std::int64_t whole_ms(std::uint64_t ns) {
  return static_cast<std::int64_t>(ns / 1'000'000);
}

}  // namespace

void lag_meter::committed(log_index index, std::uint64_t now_ns) {
  constexpr std::int64_t k_step_ms = 10;
  constexpr std::size_t k_kept_max = 4096;
  if (index <= commit_) return;
  const mark next{std::exchange(commit_, index).next(), whole_ms(now_ns)};
  if (!marks_.empty() && next.at_ms - marks_.back().at_ms < k_step_ms) return;
  if (marks_.size() >= k_kept_max) thin_out(next.at_ms);
  marks_.push_back(next);
}

// The gaps grow with the age, so fewer than 2,000 marks cover a century.
void lag_meter::thin_out(std::int64_t now_ms) {
  constexpr std::int64_t k_gaps_per_age = 64;
  std::size_t last = 0;
  for (const mark one : marks_) {
    if (one.at_ms - marks_[last].at_ms > (now_ms - one.at_ms) / k_gaps_per_age)
      marks_[++last] = one;
  }
  marks_.resize(last + 1);
}

void lag_meter::link_changed(raft::node_id node, bool up) {
  if (up) {
    unlinked_from_.erase(node);
  } else {
    unlinked_from_.emplace(node, commit_.next());
  }
}

void lag_meter::sends_old(raft::node_id node, log_index index, std::uint64_t age_ms,
                          std::uint64_t now_ns) {
  last_sent_[node] = {index, whole_ms(now_ns) - static_cast<std::int64_t>(age_ms)};
}

std::uint64_t lag_meter::lag_ms(raft::node_id node, log_index match, std::uint64_t now_ns) const {
  log_index first = match.next();
  if (match == log_index{}) {
    const auto unlinked = unlinked_from_.find(node);
    first =
        unlinked == unlinked_from_.end() ? term_begin_ : std::min(term_begin_, unlinked->second);
  }
  const auto after = std::ranges::upper_bound(marks_, first, {}, &mark::index);
  if (first > commit_ || after == marks_.begin()) return 0;
  std::int64_t since_ms = std::prev(after)->at_ms;
  if (const auto sent = last_sent_.find(node);
      sent != last_sent_.end() && sent->second.index > match)
    since_ms = std::min(since_ms, sent->second.at_ms);
  return static_cast<std::uint64_t>(whole_ms(now_ns) - since_ms);
}

}  // namespace cairn::actors
