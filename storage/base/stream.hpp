// Stream settings and descriptions, shared by all layers.
#pragma once

#include "storage/base/append.hpp"

#include <array>
#include <optional>
#include <string>
#include <string_view>

namespace cairn {

/// The stream that always exists.
inline constexpr std::string_view k_default_stream = "default";

/// In every field, 0 means no limit.
struct stream_settings {
  std::uint64_t retention_ms = 0;
  std::uint64_t retention_bytes = 0;
  std::uint64_t retention_records = 0;
  std::uint64_t expire_ms = 0;         ///< the stream is deleted after this time without an append
  std::uint64_t max_record_bytes = 0;  ///< 0: the limit of the node that takes the append

  bool operator==(const stream_settings&) const = default;
};

struct stream_setting {
  std::string_view name;
  std::uint64_t stream_settings::*value;
};

/// Frozen: commands, checkpoints and backups store these five in this order, without a count.
inline constexpr std::array<stream_setting, 5> k_stream_settings{{
    {"retention_ms", &stream_settings::retention_ms},
    {"retention_bytes", &stream_settings::retention_bytes},
    {"retention_records", &stream_settings::retention_records},
    {"expire_ms", &stream_settings::expire_ms},
    {"max_record_bytes", &stream_settings::max_record_bytes},
}};
static_assert(k_stream_settings.size() == 5 && sizeof(stream_settings) == 5 * sizeof(std::uint64_t),
              "a sixth would change three released formats: put new settings in Protobuf");

/// Exact in JSON, and safe to add to a timestamp.
inline constexpr std::uint64_t k_setting_max = (std::uint64_t{1} << 53) - 1;

/// New values for some settings, in the order of k_stream_settings.
using settings_change = std::array<std::optional<std::uint64_t>, k_stream_settings.size()>;

[[nodiscard]] inline stream_settings changed_by(const settings_change& change,
                                                stream_settings settings) {
  for (std::size_t i = 0; i < change.size(); ++i) {
    if (change[i]) settings.*k_stream_settings[i].value = *change[i];
  }
  return settings;
}

struct stream_info {
  std::string name;
  log_range bounds;
  std::uint64_t bytes = 0;  ///< of the records in `bounds`, as stored
  unix_ms created_ms = 0;
  unix_ms last_append_ms = 0;  ///< 0: never
  stream_settings settings;
  durable_info durable{};
  std::uint64_t stream_id = 0;  ///< on the node that describes it; rises, and is never reused
  /// Its oldest records are in the bucket, which was not asked. `bounds.lowest` and `bytes` are
  /// estimates, and the true lowest offset is not below this one.
  bool estimated = false;
};

struct cursor_info {
  std::string name;
  record_offset offset;
};

}  // namespace cairn
