// Reads only the producers' times of a cairn.v1.RecordBatch. Every replica does that while it
// applies an append, so it checks nothing else. It stops at malformed bytes, and never reads
// outside.
#pragma once

#include "storage/base/varint.hpp"

#include <algorithm>
#include <optional>

namespace cairn::proto {
namespace record_times {

inline constexpr std::uint64_t k_record_tag = 1U << 3U | 2U;
inline constexpr std::uint64_t k_time_tag = 6U << 3U;

/// Moves to the value of the next field with this tag. All our fields are numbers or have a length.
[[nodiscard]] inline bool seek(varint_reader& in, std::uint64_t wanted) {
  while (!in.empty()) {
    const std::uint64_t tag = in.number();
    if (tag == wanted) return true;
    const std::uint64_t number = in.number();
    if (tag % 8 != 0) in.bytes(number);
  }
  return false;
}

[[nodiscard]] inline std::optional<std::int64_t> of(std::string_view record) {
  varint_reader in(record);
  if (!seek(in, k_time_tag)) return std::nullopt;
  const std::uint64_t zigzag = in.number();
  return static_cast<std::int64_t>(zigzag % 2 == 0 ? zigzag / 2 : ~(zigzag / 2));
}

}  // namespace record_times

[[nodiscard]] inline bool starts_with_producer_time(byte_span batch) {
  varint_reader in(as_text(batch));
  return record_times::seek(in, record_times::k_record_tag) && record_times::of(in.text());
}

/// At least 0. A record without a producer's time counts with `log_ms`.
[[nodiscard]] inline std::int64_t highest_time(byte_span batch, std::int64_t log_ms) {
  std::int64_t highest_ms = 0;
  for (varint_reader in(as_text(batch)); record_times::seek(in, record_times::k_record_tag);)
    highest_ms = std::max(highest_ms, record_times::of(in.text()).value_or(log_ms));
  return highest_ms;
}

}  // namespace cairn::proto
