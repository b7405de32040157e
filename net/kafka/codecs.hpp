// The checksum of a batch, and the compression of its records. Thread-safe.
#pragma once

#include "storage/base/result.hpp"

namespace cairn::net::kafka {

[[nodiscard]] std::uint32_t crc32c(std::string_view bytes);

/// The numbers are those in a batch's attributes.
enum class codec : std::uint8_t { none, gzip, snappy, lz4, zstd };

/// Replaces `to`. After a failure, its size tells how much work was done. too_large: the output
/// would exceed `bytes_max`. invalid_argument: the data is damaged. overloaded: out of memory.
/// @pre format != codec::none
[[nodiscard]] status decompress(codec format, std::string_view input, std::size_t bytes_max,
                                std::string& to);

/// Appends the compressed input to `to`, at the codec's fastest usual level, and in the framing
/// that Kafka's brokers use. False: out of memory, and the end of `to` is junk. @pre format !=
/// codec::none
[[nodiscard]] bool compress(codec format, std::string_view input, std::string& to);

}  // namespace cairn::net::kafka
