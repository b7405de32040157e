#pragma once
// Finds a single wrong byte by trying other values until a checksum matches. This needs no second
// copy. A false match is as unlikely as guessing 64 bits in a few hundred thousand tries.

#include "storage/base/bytes.hpp"
#include "storage/base/result.hpp"
#include "storage/base/units.hpp"
#include "storage/files/env.hpp"
#include "storage/segment/scan.hpp"

#include <cstdint>
#include <optional>

namespace cairn::storage {

/// The search in a payload takes time in proportion to the square of its size.
inline constexpr std::uint64_t k_corrected_payload_bytes_max = 16 * k_kib_bytes;

/// How much of a byte may be wrong. All 255 other values take 32 times as long as its 8 bits.
enum class wrong_part : std::uint8_t { bit, byte };

/// Changes one byte so that `is_good()` holds, and returns its place. If there is no such change,
/// `bytes` stay as they were.
template <class IsGood>
std::optional<std::size_t> correct_one_byte(mutable_byte_span bytes, IsGood is_good,
                                            wrong_part part = wrong_part::byte) {
  const auto next = [part](unsigned mask) {
    return part == wrong_part::bit ? mask << 1 : mask + 1;
  };
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    const std::byte found = bytes[at];
    for (unsigned flipped = 1; flipped <= 0xff; flipped = next(flipped)) {
      bytes[at] = found ^ static_cast<std::byte>(flipped);
      if (is_good()) return at;
    }
    bytes[at] = found;
  }
  return std::nullopt;
}

struct correction {
  std::uint64_t position = 0;  ///< in the store file
  std::byte value{};
};

/// What follows the good frames of the last segment. The first field that applies decides.
struct tail_verdict {
  /// The file was synced this far. If the good frames end earlier, it is damaged.
  std::uint64_t durable_bytes = 0;
  /// Makes the next frame good: one byte of its header, or one bit of a small payload. A power cut
  /// may have taken the mark, so that frame may have been acknowledged.
  std::optional<correction> corrected{};
  /// The size of what looks like an unfinished write.
  std::uint64_t torn_bytes = 0;
};

/// Judges what follows `scan`. `marked_bytes`: the mark says that the file was synced that far.
/// Only reads. io_error.
[[nodiscard]] result<tail_verdict> judge_tail(file& store, const store_header& header,
                                              const store_scan& scan, std::uint64_t marked_bytes);

}  // namespace cairn::storage
