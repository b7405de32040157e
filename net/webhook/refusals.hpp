// Tells a receiver that refuses some records from one that is down or busy. Both answer 429, 502,
// 503 or 504, but only the first may cost attempts. Pure.
//
// A record is to blame if it is refused again, and
// - the receiver has accepted a new record since it last refused a new one, so it is not down, and
// - for k_trial_time it has accepted none that it had refused, so it is not limiting its rate.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

namespace cairn::net::webhook {

/// Of one subscription. Not durable: a new leader starts again, and blames nobody meanwhile.
class refusals {
public:
  using record = std::pair<std::uint64_t, std::uint64_t>;  ///< the stream's id, and the offset
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr std::size_t k_records_max = 256;
  static constexpr std::chrono::seconds k_trial_time{5};

  /// A request starts. Returns its number.
  [[nodiscard]] std::uint64_t start() { return ++last_request_; }
  void accept(record which, std::uint64_t request);
  /// True if the record is to blame.
  [[nodiscard]] bool refuse(record which, std::uint64_t request, time_point now);
  /// The receiver itself has failed, as when there is no connection.
  void acquit_all();
  /// The record has used its last attempt, or has failed in another way.
  void forget(record which) { blamed_.erase(which); }
  void clear();

  /// It was refused without blame, so it waits for the subscription's backoff.
  [[nodiscard]] bool waits(record which) const;
  [[nodiscard]] std::uint64_t waiting() const;
  [[nodiscard]] bool is_full() const { return blamed_.size() == k_records_max; }

private:
  // Each refused record, and whether it was to blame the last time. Invariant: k_records_max.
  std::map<record, bool> blamed_;
  std::uint64_t last_request_ = 0;
  std::array<std::uint64_t, 4> accepted_{};  // the last requests that were, in rising order
  std::uint64_t doubted_ = 0;                // the last request that looked like an outage
  std::uint64_t doubted_until_ = 0;          // the last one that had started when we learnt that
  std::optional<time_point> trial_ends_;
};

}  // namespace cairn::net::webhook
