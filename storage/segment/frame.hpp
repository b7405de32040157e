#pragma once
// Frames: a frame stores one Raft entry. Layout in docs/internals/formats/segment.md.
//
// A frame has two checksums. `payload_checksum` is computed once, when the batch is created, and is
// the same on every replica. `header_checksum` covers the rest of the header, including the payload
// checksum. It is seeded with the identity of the segment file, so an intact frame from an earlier
// use of a recycled file, or from another file, is never accepted.

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/units.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cairn::storage {

/// Size of the header in front of every payload.
inline constexpr std::size_t k_frame_header_bytes = 64;
/// Frames begin at multiples of this, which shortens the search for the next frame after damage.
inline constexpr std::size_t k_frame_align_bytes = 8;
/// Largest payload. Leaves room below the 4 GiB that a position can express.
inline constexpr std::uint64_t k_frame_payload_bytes_max = 64 * k_mib_bytes;

enum class frame_kind : std::uint8_t {
  data = 1,     ///< records
  no_op = 2,    ///< a new leader's first entry
  config = 3,   ///< Raft membership
  control = 4,  ///< anything else that replicas must agree on; no records
};

/// How the payload is encoded. Other values are reserved for later versions.
enum class frame_codec : std::uint8_t { none = 0 };

/// True if this version can read payloads with that codec number.
[[nodiscard]] constexpr bool is_known_codec(std::uint32_t number) {
  return number == static_cast<std::uint32_t>(frame_codec::none);
}

/// Bytes that a frame with this much payload takes in a store, header and padding included.
[[nodiscard]] constexpr std::uint64_t frame_stride_bytes(std::uint64_t payload_bytes) {
  const std::uint64_t used = k_frame_header_bytes + payload_bytes;
  return (used + k_frame_align_bytes - 1) / k_frame_align_bytes * k_frame_align_bytes;
}

struct frame_header {
  std::uint32_t payload_bytes = 0;
  std::uint32_t record_count = 0;
  std::uint64_t payload_checksum = 0;
  term_id term;
  log_index index;
  record_offset base_offset;
  unix_ms timestamp_ms = 0;
  /// The end of the durable part of this store file when the frame was written. A valid frame with
  /// `durable_bytes > p` proves that a bad frame at position p is damage, not a torn write.
  std::uint32_t durable_bytes = 0;
  frame_kind kind = frame_kind::data;
  frame_codec codec = frame_codec::none;

  bool operator==(const frame_header&) const = default;

  /// Offset after the last record.
  [[nodiscard]] record_offset next_offset() const { return base_offset.plus(record_count); }
  /// Bytes from the start of this frame to the start of the next one.
  [[nodiscard]] std::uint64_t stride_bytes() const { return frame_stride_bytes(payload_bytes); }
};

using frame_header_bytes = std::array<std::byte, k_frame_header_bytes>;

/// Writes the header in its on-disk form. The checksum is seeded with the segment's identity.
void encode_frame_header(const frame_header& header, std::uint64_t identity,
                         std::span<std::byte, k_frame_header_bytes> to);

/// The header at the start of `bytes`, or nothing if it is not a header of this segment (too short,
/// wrong checksum, impossible values). Does not check the payload.
[[nodiscard]] std::optional<frame_header> decode_frame_header(byte_span bytes,
                                                              std::uint64_t identity);

/// If the header is intact but was written by a later version of Cairn, returns what is unknown in
/// it, such as "codec 1". Otherwise returns an empty string.
[[nodiscard]] std::string unknown_in_frame(byte_span bytes, std::uint64_t identity);

/// True if `payload` matches the header.
[[nodiscard]] bool payload_matches(const frame_header& header, byte_span payload);

/// One frame to append.
struct frame_input {
  frame_kind kind = frame_kind::data;
  frame_codec codec = frame_codec::none;
  term_id term;
  log_index index;           ///< must be next_index()
  unix_ms timestamp_ms = 0;  ///< must not be lower than last_timestamp_ms()
  std::uint32_t record_count = 0;
  /// Pieces, stored one after the other; at most k_frame_payload_bytes_max.
  std::vector<shared_bytes> payload;
  /// The base offset that the entry's creator expects; checked against the log's own count.
  std::optional<record_offset> base_offset = {};
};

}  // namespace cairn::storage
