// What a restored stream takes in a node's memory. See state_costs.hpp.
#pragma once

#include "proto/backup_page.hpp"
#include "proto/state_costs.hpp"

namespace cairn::proto {

/// What opening it adds.
[[nodiscard]] inline std::uint64_t memory_to_open(const saved_stream& s) {
  const bool is_durable = !s.durable.content_type.empty();
  const bool has_limits =
      is_durable || s.settings != k_usual_settings || s.bounds.lowest != record_offset{};
  return cost::k_stream + heap_bytes(s.name) + cost::k_mark + (has_limits ? cost::k_limits : 0) +
         (s.settings.compact != 0 ? cost::k_compaction : 0) +
         (is_durable ? cost::k_durable + heap_bytes(s.durable.content_type) : 0);
}

/// What finishing it adds.
[[nodiscard]] inline std::uint64_t memory_to_finish(const saved_stream& s) {
  const bool expires = s.settings.expire_ms != 0 || !s.durable.content_type.empty();
  std::uint64_t bytes = heap_bytes(s.last_seq) + (expires ? cost::k_expiry : 0);
  for (const cursor_info& cursor : s.cursors)
    bytes += cost::k_cursor + heap_bytes(cursor.name);
  return bytes;
}

}  // namespace cairn::proto
