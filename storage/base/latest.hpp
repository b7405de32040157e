#pragma once

#include <memory>
#include <mutex>
#include <utility>

namespace cairn {

/// A value that one thread replaces and others read. Thread-safe.
template <class T>
class latest {
public:
  void set(T value) { share(std::make_shared<const T>(std::move(value))); }
  void share(std::shared_ptr<const T> next) {
    const std::lock_guard lock(mutex_);
    value_.swap(next);
  }

  /// Never null: T{} before the first set(). Keep the pointer for as long as you use the value.
  [[nodiscard]] std::shared_ptr<const T> get() const {
    const std::lock_guard lock(mutex_);
    return value_;
  }

private:
  mutable std::mutex mutex_;
  std::shared_ptr<const T> value_ = std::make_shared<const T>();
};

}  // namespace cairn
