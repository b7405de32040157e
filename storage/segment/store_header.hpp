#pragma once
// The header of a store file, docs/internals/formats/segment.md.

#include "storage/base/bytes.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/result.hpp"

#include <cstdint>
#include <string>

namespace cairn::storage {

/// Size of the header; the first frame follows it.
inline constexpr std::uint64_t k_store_header_bytes = 64;
inline constexpr std::uint32_t k_store_version = 2;

struct store_header {
  /// A new random value each time a file becomes a segment, also when it is recycled; seeds its
  /// frames' header checksums.
  std::uint64_t identity = 0;
  log_index base_index;       ///< of the first frame; names the file
  record_offset base_offset;  ///< of the first record
  std::uint64_t log_id = 0;
  /// The file is recycled: bytes after the last frame are old data, not a torn write.
  bool recycled = false;

  bool operator==(const store_header&) const = default;
};

void encode_store_header(const store_header& header, std::span<std::byte, k_store_header_bytes> to);

/// corruption: no header, a bad checksum or a version that this program does not know; `path` is
/// for the message.
[[nodiscard]] result<store_header> decode_store_header(byte_span bytes, const std::string& path);

}  // namespace cairn::storage
