#include "actors/replica/write_window.hpp"

#include "storage/base/check.hpp"

#include <algorithm>

namespace cairn::actors {

write_window::write_window(const write_window_sizes& sizes, std::uint64_t target_min_ns,
                           std::uint64_t target_max_ns)
    : least_bytes_(sizes.least_bytes),
      most_bytes_(sizes.most_bytes),
      target_min_ns_(target_min_ns),
      target_max_ns_(target_max_ns),
      bytes_(sizes.first_bytes),
      quickest_ns_(target_max_ns) {
  CAIRN_CHECK(0 < target_min_ns && target_min_ns <= target_max_ns && least_bytes_ <= bytes_ &&
                  bytes_ <= most_bytes_,
              "a window of {} bytes for {} to {} ns", bytes_, target_min_ns, target_max_ns);
}

void write_window::proposed(log_index last, std::uint64_t open_bytes, std::uint64_t now_ns) {
  const bool is_full = open_bytes >= bytes_ / 2 || (is_contended_ && open_bytes >= least_bytes_);
  std::optional<timed_commit>& timed = is_full ? full_ : small_;
  if (!timed) timed = {last, open_bytes, now_ns};
}

void write_window::applied(log_index last, std::uint64_t now_ns) {
  for (std::optional<timed_commit>* const timed : {&small_, &full_}) {
    if (!*timed || last < (*timed)->last) continue;
    const timed_commit done = **timed;
    timed->reset();
    const bool is_full = timed == &full_;
    const std::uint64_t took_ns = std::max<std::uint64_t>(now_ns - done.begun_ns, 1);
    // If the smallest window is slow, its size is not the cause. Light writes show that better.
    const bool is_new_base = bytes_ == least_bytes_ && !(is_contended_ && is_full);
    if (took_ns < quickest_ns_ || is_new_base) quickest_ns_ = took_ns;
    // The time of a small commit says little about the rate.
    if (is_full) resize(done.bytes, took_ns);
  }
}

void write_window::resize(std::uint64_t commit_bytes, std::uint64_t took_ns) {
  std::uint64_t target_ns = std::clamp(2 * quickest_ns_, target_min_ns_, target_max_ns_);
  if (is_contended_) target_ns = std::min(target_ns, k_contended_factor * quickest_ns_);
  const double share = std::min(static_cast<double>(target_ns) / static_cast<double>(took_ns), 2.0);
  const auto fitting_bytes = static_cast<std::uint64_t>(static_cast<double>(commit_bytes) * share);
  // One stall must not cost the rate, but a light writer must not wait for many rounds.
  const std::uint64_t lowest_bytes = std::max(is_contended_ ? 0 : bytes_ / 2, least_bytes_);
  bytes_ = took_ns <= target_ns
               ? std::clamp(fitting_bytes, bytes_, std::min(2 * bytes_, most_bytes_))
               : std::clamp(fitting_bytes, lowest_bytes, bytes_);
}

}  // namespace cairn::actors
