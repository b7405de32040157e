#pragma once
// Decompresses gzip, deflate and zstd of any size, piece by piece, in bounded memory.
//
//   decompressor from(compression::gzip);
//   for (std::string_view input : pieces) {
//     for (;;) {
//       const auto size = from.read(input, room);
//       if (!size) return size.error();
//       if (*size == 0) break;
//       use(room.first(*size));
//     }
//   }
//   return from.finish();

#include "storage/base/result.hpp"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

namespace cairn::net {

enum class compression : std::uint8_t {
  gzip,     ///< RFC 1952: one or more members, perhaps padded with zeros
  deflate,  ///< RFC 1950, or RFC 1951 without the wrapper
  zstd,     ///< RFC 8878: one or more frames; skippable frames are skipped
};

[[nodiscard]] std::string_view to_string(compression format);

/// The bytes that compression_of() needs.
inline constexpr std::size_t k_compression_magic_bytes = 4;

/// The format of data that begins with `start`. Never deflate, which has no magic number.
[[nodiscard]] std::optional<compression> compression_of(std::string_view start);

/// The largest window of a zstd frame, as in the program zstd. Only the part that the output has
/// filled takes memory.
inline constexpr std::size_t k_zstd_window_bytes_max = std::size_t{1} << 27U;

/// Errors: invalid_argument for damaged or truncated data, too_large for a zstd window over the
/// limit, overloaded without memory. The detail is a phrase such as "the gzip data is truncated";
/// callers add the name of the input. An error is final. One thread at a time.
class decompressor {
public:
  explicit decompressor(compression format);
  ~decompressor();
  decompressor(decompressor&&) noexcept;
  decompressor& operator=(decompressor&&) noexcept;
  decompressor(const decompressor&) = delete;
  decompressor& operator=(const decompressor&) = delete;

  /// Removes bytes from the front of `input`, and returns how many it wrote to the front of `room`.
  /// 0: `input` is empty, and nothing more comes of it. The work is bounded by the sizes of both.
  /// Checksums come last, so output may precede the error that shows it to be damaged.
  /// @pre `room` is not empty.
  [[nodiscard]] result<std::size_t> read(std::string_view& input, std::span<char> room);

  /// Checks that the data may end here. @pre the last read() returned 0 or failed.
  [[nodiscard]] status finish() const;

  /// True if read() has failed inside a frame, so that earlier output may be wrong.
  [[nodiscard]] bool is_damaged() const;

  /// An upper bound of the memory that it has used so far. `with_reserved`: or has allocated.
  [[nodiscard]] std::size_t memory_bytes(bool with_reserved = false) const;

private:
  class state;
  std::unique_ptr<state> state_;
};

}  // namespace cairn::net
