#pragma once
// XXH3-64, the one checksum of Cairn (file headers, frames, hard state), and XXH3-128 for names
// that are stored by their hash.

#include "storage/base/bytes.hpp"

#include <array>
#include <cstdint>

namespace cairn {

/// XXH3-64 of `bytes` with `seed`. Not cryptographic: it finds accidents, not attackers.
[[nodiscard]] std::uint64_t checksum64(byte_span bytes, std::uint64_t seed = 0);

/// The checksum of the concatenation of several pieces.
[[nodiscard]] std::uint64_t checksum64(std::span<const byte_span> pieces, std::uint64_t seed = 0);

/// The lower half of checksum64(), for places that store millions of checksums.
[[nodiscard]] inline std::uint32_t checksum32(byte_span bytes) {
  return static_cast<std::uint32_t>(checksum64(bytes));
}

/// XXH3-128 in canonical byte order.
using hash128 = std::array<std::byte, 16>;

/// XXH3-128 of `bytes`: names do not collide by accident, but an attacker can create collisions.
[[nodiscard]] hash128 checksum128(byte_span bytes);

}  // namespace cairn
