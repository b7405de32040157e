#include "actors/requests/overload_guard.hpp"

#include "actors/replica/turn_table.hpp"
#include "storage/base/check.hpp"
#include "storage/base/units.hpp"

#include <algorithm>

namespace cairn::actors {
namespace {

/// The rate is measured over this many times the length of a short queue.
constexpr std::uint64_t k_rate_factor = 4;
/// Less than this is no load on any disk. Its wait has another cause, such as an election.
constexpr std::uint64_t k_standing_bytes_min = 128 * k_kib_bytes;
/// A node sees the connections of a killed process close within this time.
constexpr std::uint64_t k_loss_burst_ns = 250'000'000;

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

bool overload_guard::losses::waited_about(std::uint64_t waited_ns) const {
  return 8 * std::min(shortest_wait_ns, waited_ns) >= 7 * std::max(longest_wait_ns, waited_ns);
}

// The first burst of timeouts counts at once, or its retries would double the queue. It counts only
// for the length of that timeout: by then, the clients that stayed have given up too, or are
// served.
bool overload_guard::is_wary(const subject& one, std::uint64_t now_ns) {
  if (now_ns < one.wary_to_ns) return true;
  const losses& lost = one.lost;
  if (!lost.are_many || lost.are_all || now_ns >= lost.last_ns + lost.longest_wait_ns) return false;
  return lost.waited_about(lost.longest_wait_ns) &&
         one.left_early_ns + k_loss_burst_ns <= lost.last_ns;
}

bool overload_guard::refuses(subject_id who, std::uint64_t bytes, std::uint64_t now_ns,
                             std::uint64_t key) {
  const auto found = subjects_.find(who);
  if (found == subjects_.end()) return false;
  subject& one = found->second;
  if (const losses& lost = one.lost;
      lost.are_many && lost.waited_about(lost.longest_wait_ns) && lost.keys.contains(key))
    one.wary_to_ns = lost.last_ns + k_wary_ns;
  if (!is_wary(one, now_ns) || one.held_bytes < k_standing_bytes_min) return false;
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
  // It failed at the moment when it was given up, so its deadline has passed: that is no kill.
  if (!is_stored && now_ns == one.lost.last_ns) one.lost.are_all = false;
}

// One impatient client is no reason to refuse the others.
void overload_guard::gave_up(subject_id who, std::uint64_t bytes, std::uint64_t waited_ns,
                             std::uint64_t now_ns, std::uint64_t key) {
  constexpr std::uint64_t k_lost_appends_min = 3;
  constexpr std::uint64_t k_lost_share = 8;  // an eighth of the queue
  if (waited_ns < short_ns_ / 10) return;  // it may have closed only its side, and still be reading
  subject& one = subjects_[who];
  if (waited_ns < short_ns_) {
    one.left_early_ns = now_ns;
    return;
  }
  losses& lost = one.lost;
  // Clients that all time out together look like a killed process, until they do it again.
  const bool repeats =
      lost.are_all && lost.waited_about(waited_ns) && one.held_since_ns <= lost.last_ns;
  if (now_ns > lost.last_ns + (repeats ? waited_ns + k_wary_ns : period_ns())) lost = {};
  if (now_ns >= lost.burst_ends_ns) {
    ++lost.bursts;
    lost.burst_ends_ns = now_ns + k_loss_burst_ns;
  }
  if (key != 0 && lost.bursts == 1) lost.keys.insert(key);
  ++lost.appends;
  lost.bytes += bytes;
  lost.last_ns = now_ns;
  lost.shortest_wait_ns = std::min(lost.shortest_wait_ns, waited_ns);
  lost.longest_wait_ns = std::max(lost.longest_wait_ns, waited_ns);
  lost.are_many = lost.appends >= k_lost_appends_min && k_lost_share * lost.bytes >= one.held_bytes;
  lost.are_all = lost.bursts == 1 && lost.appends >= one.held_appends;
  // Two bursts with different waits may be two processes that were killed.
  if (lost.are_many && lost.bursts >= (lost.waited_about(waited_ns) ? 2U : 3U))
    one.wary_to_ns = now_ns + k_wary_ns;
}

}  // namespace cairn::actors
