// What the Durable Streams protocol adds to a stream. See docs/reference/durable_streams.md.
#pragma once

#include "storage/base/ids.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

/// About 300 years: safe to add to a timestamp.
inline constexpr std::uint64_t k_ttl_s_max = 10'000'000'000;

/// At most one of the two is set.
struct stream_expiry {
  std::optional<std::uint64_t> ttl_s{};  ///< after the last read or write
  unix_ms at_ms = 0;                     ///< 0: not set

  /// A stream outlives its TTL by this much, so that most reads need no log entry.
  [[nodiscard]] unix_ms grace_ms() const {
    return std::clamp<unix_ms>(static_cast<unix_ms>(ttl_s.value_or(0)) * 100, 1000, 120'000);
  }
  bool operator==(const stream_expiry&) const = default;
};

/// Where a fork leaves its source.
struct fork_point {
  std::uint64_t source_id = 0;  ///< 0: the stream is not a fork
  std::uint64_t offset = 0;
  std::uint64_t sub_offset = 0;  ///< bytes or JSON messages taken from the append at `offset`
  std::uint64_t generation = 0;  ///< the generation of `offset` in the source

  /// The first half of a protocol offset. It is the stream's id, except that inherited offsets keep
  /// the generation they had in the source.
  [[nodiscard]] std::uint64_t generation_at(std::uint64_t at, std::uint64_t stream_id) const {
    return source_id != 0 && at <= offset ? generation : stream_id;
  }
  bool operator==(const fork_point&) const = default;
};

/// Only `closed` ever changes.
struct durable_info {
  std::string content_type{};  ///< as it was sent; empty: the protocol did not create the stream
  stream_expiry expiry{};
  fork_point fork{};
  bool closed = false;
};

/// State of the stream and the producer after a Durable Streams write, even a refused one.
struct durable_outcome {
  std::uint64_t generation = 0;  ///< of `end`; 0: there is no such stream
  std::uint64_t end = 0;
  std::uint64_t epoch = 0;
  std::uint64_t seq = 0;  ///< the highest accepted number
  bool closed = false;
};

/// A content type without its parameters. Compare it with iequals().
[[nodiscard]] inline std::string_view media_type_of(std::string_view content_type) {
  return content_type.substr(0, content_type.find_first_of("; \t"));
}

}  // namespace cairn
