// Finds where to cut a large cairn.v1.RecordBatch. Every replica does that while it applies an
// append, so it reads only lengths. Its results are stored: changing them needs a cluster version.
#pragma once

#include "proto/record_times.hpp"

namespace cairn::proto {

/// The part of a batch before a record.
struct batch_front {
  std::size_t size = 0;
  std::uint64_t count = 0;  ///< of offsets
};

/// Where a piece ends that has `has_bytes` of earlier records and goes on with `batch`: before the
/// first record that would end after `full_bytes`, unless the piece has none yet.
/// Nothing: there is no such record, or malformed bytes come first. Never reads outside.
[[nodiscard]] inline std::optional<batch_front> end_of_piece(byte_span batch,
                                                             std::uint64_t has_bytes,
                                                             std::uint64_t full_bytes) {
  constexpr std::uint64_t k_skip_tag = 4U << 3U;
  if (has_bytes + batch.size() <= full_bytes) return std::nullopt;
  bool has_record = has_bytes > 0;
  batch_front front;
  for (varint_reader in(as_text(batch)); !in.empty();
       front.size = batch.size() - in.rest().size()) {
    const std::uint64_t tag = in.number();
    const std::uint64_t number = in.number();
    if (tag % 8 != 0) in.bytes(number);
    if (tag == k_skip_tag) front.count += std::min<std::uint64_t>(number, UINT32_MAX);
    if (tag != record_times::k_record_tag || !in.ok()) continue;
    if (has_record && has_bytes + batch.size() - in.rest().size() > full_bytes) return front;
    has_record = true;
    ++front.count;
  }
  return std::nullopt;
}

}  // namespace cairn::proto
