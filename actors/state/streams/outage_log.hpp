#pragma once
// The recent times in which clients could not append, as one node has seen them. A stream's owner
// could not renew it then, so it gets time afterwards. Not replicated: it only delays the leader's
// commands.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

namespace cairn::actors {

/// Pure. Times are milliseconds of a monotonic clock.
class outage_log {
public:
  static constexpr std::int64_t k_grace_ms_max = 60'000;

  /// An outage may have begun `unnoticed_ms` before this node saw it.
  explicit outage_log(std::int64_t unnoticed_ms) : unnoticed_ms_(unnoticed_ms) {}

  /// The time from the last serve() to the next one is an outage.
  void interrupt() { interrupted_ = true; }

  /// Clients can append now. All time before the first call is an outage.
  void serve(std::int64_t now_ms) {
    if (interrupted_ || !now_ms_) {
      outages_.push_back({now_ms_, served_ms_});
    } else {
      served_ms_ += now_ms - *now_ms_;
    }
    interrupted_ = false;
    now_ms_ = now_ms;
    while (outages_.size() > k_outages_max) {
      outages_[1].from_ms = outages_[0].from_ms;
      outages_.pop_front();
    }
    while (!outages_.empty() && served_ms_ - outages_.front().served_ms >= k_grace_ms_max)
      outages_.pop_front();
    forget_some_renewals();
  }

  /// An append to this stream was refused for lack of space. It still renews the stream, so a full
  /// disk is an outage only for streams that are in use, and expiry can free it.
  void refused(std::uint64_t stream_id, std::int64_t expire_ms, std::int64_t now_ms) {
    renewed_until_ms_[stream_id] = now_ms + expire_ms;
  }

  /// How much longer a stream stays, whose `expire_ms` ran out `overdue_ms` before the last
  /// serve(). Its grace begins after the last outage that began in its lifetime. Later outages only
  /// pause the grace, so frequent elections do not stop expiry.
  [[nodiscard]] std::int64_t grace_left_ms(std::uint64_t stream_id, std::int64_t expire_ms,
                                           std::int64_t overdue_ms) const {
    std::int64_t due_ms = now_ms_.value_or(0) - overdue_ms;
    if (const auto renewed = renewed_until_ms_.find(stream_id); renewed != renewed_until_ms_.end())
      due_ms = std::max(due_ms, renewed->second);
    return left_ms(due_ms, std::min(expire_ms, k_grace_ms_max));
  }

private:
  /// Beyond this, the oldest two count as one.
  static constexpr std::size_t k_outages_max = 4096;

  struct outage {
    std::optional<std::int64_t> from_ms;  // nothing: since before this node started
    std::int64_t served_ms = 0;           // served_ms_ at its end
  };

  [[nodiscard]] std::int64_t left_ms(std::int64_t due_ms, std::int64_t grace_ms) const {
    const std::int64_t own_ms = std::max<std::int64_t>(due_ms - now_ms_.value_or(0), 0);
    const auto later = std::ranges::partition_point(
        outages_, [&](const outage& one) { return one.from_ms < due_ms + unnoticed_ms_; });
    if (later == outages_.begin()) return own_ms;
    return std::max(own_ms, grace_ms - (served_ms_ - std::prev(later)->served_ms));
  }

  void forget_some_renewals() {
    constexpr int k_at_once = 64;
    auto it = renewed_until_ms_.lower_bound(next_id_);
    for (int i = 0; i < k_at_once && it != renewed_until_ms_.end(); ++i)
      it = left_ms(it->second, k_grace_ms_max) == 0 ? renewed_until_ms_.erase(it) : std::next(it);
    next_id_ = it == renewed_until_ms_.end() ? 0 : it->first;
  }

  std::int64_t unnoticed_ms_;
  std::deque<outage> outages_;  // oldest first
  std::optional<std::int64_t> now_ms_;
  std::int64_t served_ms_ = 0;  // all time outside outages
  bool interrupted_ = false;
  std::map<std::uint64_t, std::int64_t> renewed_until_ms_;  // by stream id
  std::uint64_t next_id_ = 0;  // where forget_some_renewals() continues
};

}  // namespace cairn::actors
