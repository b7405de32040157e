#pragma once
// What stops a node: a signal (SIGTERM, SIGINT) or a fatal failure.

#include <mutex>
#include <optional>
#include <string>

namespace cairn::apps {

/// One per process. The main thread creates it before any other thread, so that all threads inherit
/// the blocked signals.
class end_signal {
public:
  /// `patient`: a second signal does not end the process.
  explicit end_signal(bool patient = false);
  ~end_signal();
  end_signal(const end_signal&) = delete;
  end_signal& operator=(const end_signal&) = delete;

  /// Any thread; never blocks. Only the first reason is kept.
  void fail(const std::string& reason);

  /// Any thread; never blocks. Acts like a first signal, however often it is called.
  void stop();

  /// Any thread; never blocks. Wakes the current or the next wait_for_wake().
  void wake();
  /// Waits for wake() or `timeout_ms` (-1: no timeout). False: a signal or failure has arrived, so
  /// call wait(). Main thread.
  [[nodiscard]] bool wait_for_wake(int timeout_ms = -1);

  /// Waits for a signal or a failure. Returns the failure's reason, or nullopt after a signal.
  /// Afterwards the next signal ends the process immediately, unless it is patient. Main thread.
  [[nodiscard]] std::optional<std::string> wait();

private:
  const bool patient_;
  int signals_ = -1;   // signalfd
  int failures_ = -1;  // eventfd
  int wakes_ = -1;     // eventfd
  std::mutex mutex_;
  std::optional<std::string> reason_;  // guarded by mutex_
};

}  // namespace cairn::apps
