// The keys that a search for replaced records has seen, as hashes, in bounded memory.
#pragma once

#include "storage/base/bytes.hpp"

#include <vector>

namespace cairn::actors {

struct key_hash {
  std::uint64_t low = 0;
  std::uint64_t high = 0;
  bool operator==(const key_hash&) const = default;
};

/// SipHash-1-3 with 128 bits. A collision would delete a record, so clients must not be able to
/// construct one.
[[nodiscard]] key_hash hash_of_key(byte_span key, const key_hash& secret);

/// Holds one *share* of all hashes: at first all, and a smaller one whenever it is full.
///
/// Invariant: it has each added hash that it still covers, and no other. Pure. Owner: one thread.
class seen_keys {
public:
  /// It starts small. While it grows, it needs up to a quarter more than `bytes_max`.
  explicit seen_keys(std::uint64_t bytes_max);

  [[nodiscard]] bool covers(const key_hash& key) const { return key.high - first_ <= width_; }
  [[nodiscard]] bool has(const key_hash& key) const { return slots_[place_of(key)] != key_hash{}; }
  void prefetch(const key_hash& key) const { __builtin_prefetch(&slots_[home_of(key)]); }
  /// Ignores a hash that it does not cover. @pre !has(key)
  void add(const key_hash& key);

  [[nodiscard]] bool is_first_share() const { return first_ == 0; }
  /// Empties the set, and goes on to the hashes that no share has covered. False: there are none.
  [[nodiscard]] bool next_share();
  [[nodiscard]] std::uint64_t memory_bytes() const { return slots_.size() * sizeof(key_hash); }

private:
  [[nodiscard]] std::size_t home_of(const key_hash& key) const {
    return (key.low >> 32U) * slots_.size() >> 32U;
  }
  [[nodiscard]] std::size_t place_of(const key_hash& key) const;
  void grow();
  void narrow();

  std::size_t slots_max_;
  unsigned shift_ = 0;           // there are slots_max_ >> shift_
  std::vector<key_hash> slots_;  // linear probing; zero: free
  std::size_t count_ = 0;
  std::uint64_t first_ = 0;  // the share, by `high`
  std::uint64_t width_ = UINT64_MAX;
};

}  // namespace cairn::actors
