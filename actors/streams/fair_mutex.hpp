// A mutex for work that is done in steps so that other threads get their turn.
#pragma once

#include <mutex>

namespace cairn::actors {

/// A thread that unlocks a std::mutex and locks it again usually wins against one that is still
/// waking up. With this one, it has to queue behind a thread that is already waiting.
class fair_mutex {
public:
  void lock() {
    const std::lock_guard next(turn_);
    held_.lock();
  }
  void unlock() { held_.unlock(); }

private:
  std::mutex turn_;  // held by the thread that gets held_ next
  std::mutex held_;
};

}  // namespace cairn::actors
