// Tells other threads how long requests have been waiting, because a thread that is stuck in one
// cannot report it.
#pragma once

#include <algorithm>
#include <chrono>
#include <list>
#include <mutex>

namespace cairn::storage {

/// Thread-safe. Must outlive its requests.
class silence_watch {
public:
  using clock = std::chrono::steady_clock;

  /// One request with all its attempts. Owner: one thread.
  class request {
  public:
    explicit request(silence_watch& watch, clock::time_point now = clock::now()) : watch_(watch) {
      const std::lock_guard lock(watch_.mutex_);
      since_ = watch_.waits_.insert(watch_.waits_.end(), watch_.silent_since(now));
    }
    ~request() {
      const std::lock_guard lock(watch_.mutex_);
      watch_.waits_.erase(since_);
    }
    request(const request&) = delete;
    request& operator=(const request&) = delete;

    /// Bytes have moved, or the answer has come. A future time allows for unseen progress.
    void progressed(clock::time_point now = clock::now()) {
      const std::lock_guard lock(watch_.mutex_);
      *since_ = now;
      watch_.carried_until_ = {};
    }
    /// Requests that follow within a second continue its silence.
    void gave_up(clock::time_point now = clock::now()) {
      const std::lock_guard lock(watch_.mutex_);
      watch_.carried_since_ = *since_;
      watch_.carried_until_ = now + std::chrono::seconds(1);
    }

  private:
    silence_watch& watch_;
    std::list<clock::time_point>::iterator since_;
  };

  [[nodiscard]] std::chrono::milliseconds longest(clock::time_point now = clock::now()) const {
    const std::lock_guard lock(mutex_);
    clock::time_point since = std::min(now, silent_since(now));
    for (const clock::time_point one : waits_)
      since = std::min(since, one);
    return std::chrono::duration_cast<std::chrono::milliseconds>(now - since);
  }

private:
  [[nodiscard]] clock::time_point silent_since(clock::time_point now) const {
    return now < carried_until_ ? carried_since_ : now;
  }

  mutable std::mutex mutex_;            // guards the rest
  std::list<clock::time_point> waits_;  // each request's last progress
  clock::time_point carried_since_;
  clock::time_point carried_until_;
};

}  // namespace cairn::storage
