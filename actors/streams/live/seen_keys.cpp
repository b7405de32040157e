#include "actors/streams/live/seen_keys.hpp"

#include "storage/base/check.hpp"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

namespace cairn::actors {
namespace {

// Aumasson and Bernstein, "SipHash: a fast short-input PRF".
struct sip_state {
  std::uint64_t a, b, c, d;

  [[gnu::always_inline]] void mix() {
    a += b;
    c += d;
    b = std::rotl(b, 13) ^ a;
    d = std::rotl(d, 16) ^ c;
    a = std::rotl(a, 32) + d;
    c += b;
    b = std::rotl(b, 17) ^ c;
    d = std::rotl(d, 21) ^ a;
    c = std::rotl(c, 32);
  }
  [[gnu::always_inline]] void take(std::uint64_t word) {
    d ^= word;
    mix();
    a ^= word;
  }
  [[gnu::always_inline]] std::uint64_t give() {
    mix();
    mix();
    mix();
    return a ^ b ^ c ^ d;
  }
};

}  // namespace

key_hash hash_of_key(byte_span key, const key_hash& secret) {
  sip_state s{secret.low ^ 0x736f6d6570736575U, secret.high ^ 0x646f72616e646f6dU ^ 0xeeU,
              secret.low ^ 0x6c7967656e657261U, secret.high ^ 0x7465646279746573U};
  std::uint64_t last = std::uint64_t{key.size()} << 56U;
  for (std::uint64_t word = 0; key.size() >= sizeof word; key = key.subspan(sizeof word)) {
    std::memcpy(&word, key.data(), sizeof word);
    s.take(word);
  }
  for (std::size_t i = 0; i < key.size(); ++i)
    last |= std::to_integer<std::uint64_t>(key[i]) << (8 * i);
  s.take(last);
  s.c ^= 0xeeU;
  const std::uint64_t low = s.give();
  s.b ^= 0xddU;
  return {low, s.give()};
}

seen_keys::seen_keys(std::uint64_t bytes_max)
    : slots_max_(std::clamp<std::size_t>(bytes_max / sizeof(key_hash), 8, UINT32_MAX)) {
  while (slots_max_ >> shift_ > 1024)
    shift_ += 2;
  slots_.resize(slots_max_ >> shift_);
}

std::size_t seen_keys::place_of(const key_hash& key) const {
  std::size_t i = home_of(key);
  while (slots_[i] != key && slots_[i] != key_hash{})
    i = i + 1 == slots_.size() ? 0 : i + 1;
  return i;
}

void seen_keys::add(const key_hash& key) {
  if (!covers(key)) return;
  slots_[place_of(key)] = key;
  ++count_;
  while (8 * count_ >= 7 * slots_.size())
    shift_ > 0 ? grow() : narrow();
}

void seen_keys::grow() {
  shift_ -= 2;
  for (const key_hash& key : std::exchange(slots_, std::vector<key_hash>(slots_max_ >> shift_))) {
    if (key != key_hash{}) slots_[place_of(key)] = key;
  }
}

// Starts at a free slot, so that each hash moves only over slots that are done.
void seen_keys::narrow() {
  CAIRN_CHECK(width_ >= 8, "{} hashes are nearly equal", count_);
  width_ -= width_ / 8;
  std::size_t i = place_of({});
  count_ = 0;
  for (std::size_t left = slots_.size(); left > 0; --left) {
    i = i + 1 == slots_.size() ? 0 : i + 1;
    const key_hash key = std::exchange(slots_[i], {});
    if (key == key_hash{} || !covers(key)) continue;
    slots_[place_of(key)] = key;
    ++count_;
  }
}

bool seen_keys::next_share() {
  if (first_ + width_ == UINT64_MAX) return false;
  first_ += width_ + 1;
  width_ = std::min(width_ + width_ / 16, UINT64_MAX - first_);  // narrow() takes a little too much
  std::ranges::fill(slots_, key_hash{});
  count_ = 0;
  return true;
}

}  // namespace cairn::actors
