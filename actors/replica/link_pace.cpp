#include "actors/replica/link_pace.hpp"

#include <utility>

namespace cairn::actors {

void link_pace::begin_term(bool was_chosen) {
  accepted_us_ = was_chosen ? std::optional(own_us_) : std::nullopt;
  slow_since_ns_.reset();
}

std::optional<slow_link> link_pace::judge(bool is_full, std::uint64_t now_ns) {
  const bool is_loaded = is_full || sent_bytes_ >= k_loaded_bytes;
  const std::uint64_t second = now_ns / 1'000'000'000;
  if (std::exchange(second_, second) != second) sent_bytes_ = 0;
  if (accepted_us_ == 0) accepted_us_ = own_us_;
  slow_link found{.nearer = {}, .own_us = own_us_, .nearer_us = own_us_};
  for (const auto& [node, its_us] : others_us_) {
    if (its_us != 0 && its_us < found.nearer_us) found = {node, own_us_, its_us};
  }
  const bool is_slow = own_us_ >= k_factor * found.nearer_us &&
                       own_us_ >= found.nearer_us + k_gain_us_min &&
                       own_us_ >= 2 * accepted_us_.value_or(0);
  if (is_loaded || !is_slow) {
    slow_since_ns_.reset();
    return {};
  }
  if (!slow_since_ns_) slow_since_ns_ = now_ns;
  if (now_ns < *slow_since_ns_ + k_lasting_ns) return {};
  return found;
}

}  // namespace cairn::actors
