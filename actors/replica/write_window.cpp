#include "actors/replica/write_window.hpp"

#include "storage/base/check.hpp"

#include <algorithm>

namespace cairn::actors {

write_window::write_window(const write_window_sizes& sizes, std::uint64_t target_min_ns,
                           std::uint64_t target_max_ns)
    : least_bytes_(sizes.least_bytes),
      target_min_ns_(target_min_ns),
      target_max_ns_(target_max_ns),
      bytes_(sizes.first_bytes),
      quickest_ns_(target_max_ns) {
  CAIRN_CHECK(0 < target_min_ns && target_min_ns <= target_max_ns && least_bytes_ <= bytes_,
              "a window of {} bytes for {} to {} ns", bytes_, target_min_ns, target_max_ns);
}

void write_window::proposed(log_index last, std::uint64_t open_bytes, bool holds_back,
                            std::uint64_t now_ns) {
  if (!timed_) timed_ = {last, open_bytes, holds_back || open_bytes >= bytes_ / 2, now_ns};
}

void write_window::applied(log_index last, std::uint64_t now_ns) {
  if (!timed_ || last < timed_->last) return;
  const timed_commit done = *timed_;
  timed_.reset();
  const std::uint64_t took_ns = std::max<std::uint64_t>(now_ns - done.begun_ns, 1);
  // If the smallest window is slow, its size is not the cause.
  if (took_ns < quickest_ns_ || bytes_ == least_bytes_) quickest_ns_ = took_ns;
  // The time of a small commit says little about the rate.
  if (!done.is_full) return;
  const std::uint64_t target_ns = std::clamp(2 * quickest_ns_, target_min_ns_, target_max_ns_);
  const double share = std::min(static_cast<double>(target_ns) / static_cast<double>(took_ns), 2.0);
  const auto fitting_bytes = static_cast<std::uint64_t>(static_cast<double>(done.bytes) * share);
  bytes_ = took_ns <= target_ns
               ? std::clamp(fitting_bytes, bytes_, 2 * bytes_)
               : std::clamp(fitting_bytes, std::max(bytes_ / 2, least_bytes_), bytes_);
}

}  // namespace cairn::actors
