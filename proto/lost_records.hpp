// Stand-ins for records that are lost. They keep the offsets of a stream dense, so the cleaner,
// copies and backups treat them as records. Readers get an error. See
// docs/internals/formats/record.md.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn::proto {

/// A record without a value, of kind 127. Gateways encode every record, and never with this kind.
inline constexpr std::string_view k_lost_record = "\x0a\x02\x20\x7f";

[[nodiscard]] inline std::string lost_records(std::uint64_t count) {
  std::string bytes;
  for (; count > 0; --count)
    bytes += k_lost_record;
  return bytes;
}

/// A run is lost as a whole, so its first record tells.
[[nodiscard]] inline bool is_lost(std::string_view run_bytes) {
  return run_bytes.starts_with(k_lost_record);
}

}  // namespace cairn::proto
