#pragma once

#include "storage/base/check.hpp"

#include <cstdint>
#include <list>
#include <map>
#include <mutex>

namespace cairn {

/// Keeps the values that were used last. Thread-safe. Values are copied under its lock, and
/// destroyed outside it. Invariant: their weights add up to at most `weight_max`.
template <class Key, class Value>
class lru_cache {
public:
  explicit lru_cache(std::uint64_t weight_max) : weight_max_(weight_max) {}

  /// Value{} if the key is missing.
  [[nodiscard]] Value find(const Key& key) {
    const std::lock_guard lock(mutex_);
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return {};
    by_use_.splice(by_use_.end(), by_use_, found->second);
    return found->second->value;
  }

  /// Replaces the key's value, if it has one.
  void put(const Key& key, Value value, std::uint64_t weight = 1) {
    entries dropped;
    const std::lock_guard lock(mutex_);
    if (const auto old = by_key_.find(key); old != by_key_.end()) drop(old, dropped);
    if (weight > weight_max_) return;
    while (weight_ + weight > weight_max_)
      drop(by_key_.find(by_use_.front().key), dropped);
    by_key_.emplace(key, by_use_.insert(by_use_.end(), entry{key, std::move(value), weight}));
    weight_ += weight;
  }

  void erase(const Key& first, const Key& last_inclusive) {
    entries dropped;
    const std::lock_guard lock(mutex_);
    for (auto it = by_key_.lower_bound(first); it != by_key_.end() && it->first <= last_inclusive;)
      drop(it++, dropped);
  }

  [[nodiscard]] std::uint64_t weight() const {
    const std::lock_guard lock(mutex_);
    return weight_;
  }

private:
  struct entry {
    Key key;
    Value value;
    std::uint64_t weight = 0;
  };
  using entries = std::list<entry>;
  using places = std::map<Key, typename entries::iterator>;

  void drop(typename places::iterator place, entries& to) {
    CAIRN_CHECK(place->second->weight <= weight_, "an entry outweighs its cache");
    weight_ -= place->second->weight;
    to.splice(to.end(), by_use_, place->second);
    by_key_.erase(place);
  }

  const std::uint64_t weight_max_;
  mutable std::mutex mutex_;  // guards the rest
  entries by_use_;            // the least recently used comes first
  places by_key_;
  std::uint64_t weight_ = 0;
};

}  // namespace cairn
