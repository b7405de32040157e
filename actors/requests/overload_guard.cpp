#include "actors/requests/overload_guard.hpp"

#include "actors/replica/turn_table.hpp"
#include "storage/base/check.hpp"
#include "storage/base/units.hpp"

#include <utility>

namespace cairn::actors {
namespace {

/// The rate is measured over this many times the length of a short queue.
constexpr std::uint64_t k_rate_factor = 4;
/// Less than this is no load on any disk. Its wait has another cause, such as an election.
constexpr std::uint64_t k_standing_bytes_min = 128 * k_kib_bytes;

}  // namespace

std::uint64_t overload_guard::period_ns() const {
  return k_rate_factor * short_ns_;
}

void overload_guard::advance(subject& one, std::uint64_t now_ns) const {
  const std::uint64_t period = now_ns / period_ns();
  if (period == one.period) return;
  one.stored_before_bytes = period == one.period + 1 ? one.stored_bytes : 0;
  one.stored_bytes = 0;
  one.period = period;
}

bool overload_guard::refuses(subject_id who, std::uint64_t bytes, std::uint64_t now_ns) {
  const auto found = subjects_.find(who);
  if (found == subjects_.end()) return false;
  subject& one = found->second;
  if (now_ns >= one.wary_to_ns || one.held_bytes < k_standing_bytes_min) return false;
  // Until the queue has stood for a while, the recent rate is only what the clients have sent.
  if (now_ns < one.held_since_ns + short_ns_) return false;
  // Without a subject it has a queue of its own, and goes ahead of the large ones.
  if (who == k_no_subject && turn_table::k_heavy_factor * bytes < one.held_bytes / one.held_appends)
    return false;
  advance(one, now_ns);
  const std::uint64_t left_percent = 100 - now_ns % period_ns() * 100 / period_ns();
  const std::uint64_t recent_bytes =
      one.stored_bytes + one.stored_before_bytes * left_percent / 100;
  // If nothing is stored, the cause is an outage, and its own error says more.
  return recent_bytes > 0 && one.held_bytes > recent_bytes / k_rate_factor;
}

void overload_guard::admitted(subject_id who, std::uint64_t bytes, std::uint64_t now_ns) {
  subject& one = subjects_[who];
  if (one.held_appends++ == 0) one.held_since_ns = now_ns;
  one.held_bytes += bytes;
  if (now_ns < sweep_ns_) return;
  sweep_ns_ = now_ns + k_wary_ns;
  std::erase_if(subjects_, [now_ns](const auto& other) {
    return other.second.held_appends == 0 && other.second.wary_to_ns <= now_ns;
  });
}

void overload_guard::answered(subject_id who, std::uint64_t bytes, bool is_stored,
                              std::uint64_t now_ns) {
  subject& one = subjects_[who];
  CAIRN_CHECK(one.held_appends > 0 && bytes <= one.held_bytes, "an append was not admitted");
  --one.held_appends;
  one.held_bytes -= bytes;
  advance(one, now_ns);
  if (is_stored) one.stored_bytes += bytes;
}

// One impatient client is no reason to refuse the others.
void overload_guard::gave_up(subject_id who, std::uint64_t bytes, std::uint64_t waited_ns,
                             std::uint64_t now_ns) {
  constexpr std::uint64_t k_lost_appends_min = 3;
  constexpr std::uint64_t k_lost_share = 8;  // an eighth of the queue
  if (waited_ns < short_ns_) return;
  subject& one = subjects_[who];
  if (now_ns > std::exchange(one.last_lost_ns, now_ns) + period_ns())
    one.lost_appends = one.lost_bytes = 0;
  ++one.lost_appends;
  one.lost_bytes += bytes;
  if (one.lost_appends >= k_lost_appends_min && k_lost_share * one.lost_bytes >= one.held_bytes)
    one.wary_to_ns = now_ns + k_wary_ns;
}

}  // namespace cairn::actors
