// A hash table that grows in small steps. A single table would move all its entries at once, which
// stops a node for a tenth of a second per million.
//
// This is extendible hashing: the lowest bits of a hash choose one of many small tables, and a
// full one splits in two by the next bit.
#pragma once

#include "actors/state/rows/number_sort.hpp"
#include "storage/base/check.hpp"

#include <algorithm>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <utility>
#include <vector>

namespace cairn::actors {

/// Starts to load all of an object into the processor's cache.
template <class T>
void prefetch_object(const T& object) {
  const auto* const bytes = reinterpret_cast<const char*>(&object);
  for (std::size_t at = 0; at < sizeof(T); at += 64)
    __builtin_prefetch(bytes + at);
  __builtin_prefetch(bytes + sizeof(T) - 1);
  asm volatile("");  // or GCC would drop calls of this function, because it has no effect
}

/// Finds objects by a key that is a part of them. It does not own them, and their keys must not
/// change. `Keys` has the static functions `of(const T&)` and `hash(key)`; all bits of the hash
/// must be well mixed. There is no iteration, so the order of hashes cannot affect any result.
///
/// Pure. Owner: one thread at a time.
template <class T, class Keys>
class hash_index {
public:
  using key = decltype(Keys::of(std::declval<const T&>()));
  /// The most that an insertion moves. Boost's table would double at the next entry.
  static constexpr std::size_t k_shard_size = 1679;

  [[nodiscard]] std::size_t size() const { return size_; }

  /// Null: there is none.
  [[nodiscard]] T* find(key k) const {
    const hashed_key wanted{Keys::hash(k), k};
    const table& entries = shards_[number_of(wanted.hash)].entries;
    const auto found = entries.find(wanted);
    return found == entries.end() ? nullptr : *found;
  }

  /// Starts to load the object with this hash into the processor's cache. Several calls in a row
  /// wait for the memory together, which find() cannot.
  void prefetch(std::size_t hash) const {
    const table& entries = shards_[number_of(hash)].entries;
    if (const auto found = entries.find(any_key{hash}); found != entries.end())
      prefetch_object(**found);
  }

  /// False: it has an object with this key, and keeps that.
  bool insert(T* object) { return insert_hashed({hasher{}(object), object}); }

  /// Fills one shard after the other. Reorders `all`, whose numbers are the hashes of their keys.
  /// False: two keys are equal, and some objects were left out. @pre it is empty.
  [[nodiscard]] bool load(std::span<numbered<T>> all) {
    CAIRN_CHECK(size_ == 0, "the index has {} keys already", size_);
    // Shards differ in size. With this margin, few of them have to split.
    const std::size_t count = std::bit_ceil(all.size() / (k_shard_size * 15 / 16) + 1);
    if (count > directory_.size()) {
      directory_.resize(count);
      std::iota(directory_.begin(), directory_.end(), 0U);
      shards_.resize(count);
      std::ranges::generate(shards_, [count] { return empty_shard(count); });
    }
    sort_by_number(all, count - 1);
    return std::ranges::all_of(all, [this](const numbered<T>& one) {
      return insert_hashed({one.number, one.object});
    });
  }

  void erase(key k) {
    const hashed_key gone{Keys::hash(k), k};
    size_ -= shards_[number_of(gone.hash)].entries.erase(gone);
  }

private:
  struct hashed_key {
    std::size_t hash;
    key value;
  };
  /// Becomes an entry without a look at its object.
  struct hashed_object {
    std::size_t hash;
    T* object;
    explicit operator T*() const { return object; }
  };
  /// Equals the first entry that may have this hash, without a look at its object.
  struct any_key {
    std::size_t hash;
  };
  struct hasher {
    using is_transparent = void;
    std::size_t operator()(const T* object) const { return Keys::hash(Keys::of(*object)); }
    std::size_t operator()(const hashed_key& k) const { return k.hash; }
    std::size_t operator()(const hashed_object& o) const { return o.hash; }
    std::size_t operator()(any_key k) const { return k.hash; }
  };
  struct equal {
    using is_transparent = void;
    bool operator()(const T* a, const T* b) const { return Keys::of(*a) == Keys::of(*b); }
    bool operator()(const hashed_key& a, const T* b) const { return a.value == Keys::of(*b); }
    bool operator()(const hashed_object& a, const T* b) const { return (*this)(a.object, b); }
    bool operator()(any_key, const T*) const { return true; }
  };
  using table = boost::unordered_flat_set<T*, hasher, equal>;
  struct shard {
    table entries;
    std::size_t step = 1;  // a power of two; all its hashes are equal modulo this
  };

  [[nodiscard]] std::size_t number_of(std::size_t hash) const {
    return directory_[hash & (directory_.size() - 1)];
  }

  bool insert_hashed(const hashed_object& one) {
    if (shards_[number_of(one.hash)].entries.size() >= k_shard_size) split(one.hash);
    const bool added = shards_[number_of(one.hash)].entries.insert(one).second;
    size_ += added ? 1 : 0;
    return added;
  }

  void split(std::size_t hash) {
    const std::size_t number = number_of(hash);
    const std::size_t bit = shards_[number].step;
    if (bit == directory_.size()) {
      // Hashes that were chosen to be alike must not blow up the directory. Their shard just grows.
      if (directory_.size() * 64 > size_) return;
      directory_.resize(2 * bit);
      std::copy_n(directory_.data(), bit, directory_.data() + bit);
    }
    for (std::size_t i = (hash & (bit - 1)) | bit; i < directory_.size(); i += 2 * bit)
      directory_[i] = static_cast<std::uint32_t>(shards_.size());
    const table old = std::exchange(shards_[number], empty_shard(2 * bit)).entries;
    shards_.push_back(empty_shard(2 * bit));
    for (const T* const object : old)
      __builtin_prefetch(object);
    for (T* const object : old)
      shards_[number_of(hasher{}(object))].entries.insert(object);
  }

  [[nodiscard]] static shard empty_shard(std::size_t step) {
    shard made{{}, step};
    made.entries.reserve(k_shard_size);
    return made;
  }

  std::vector<shard> shards_ = std::vector<shard>(1);
  std::vector<std::uint32_t> directory_{0};  // shard numbers by the lowest bits of a hash
  std::size_t size_ = 0;
};

}  // namespace cairn::actors
