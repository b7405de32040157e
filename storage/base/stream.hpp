// Stream settings and descriptions, shared by all layers.
#pragma once

#include "storage/base/append.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace cairn {

/// The stream that always exists.
inline constexpr std::string_view k_default_stream = "default";

/// In the first five fields, 0 means no limit.
struct stream_settings {
  std::uint64_t retention_ms = 0;
  std::uint64_t retention_bytes = 0;
  std::uint64_t retention_records = 0;
  std::uint64_t expire_ms = 0;          ///< the stream is deleted after this time without an append
  std::uint64_t max_record_bytes = 0;   ///< 0: the limit of the node that takes the append
  std::uint64_t compact = 0;            ///< 1: keep only the latest record of each key
  std::uint64_t compact_lag_ms = 0;     ///< younger records take no part
  std::uint64_t compact_within_ms = 0;  ///< a round starts by this age; 0: no such promise
  std::uint64_t tombstone_ms = 86'400'000;  ///< the least time that a tombstone stays

  bool operator==(const stream_settings&) const = default;
};

inline constexpr stream_settings k_usual_settings{};

struct stream_setting {
  std::string_view name;
  std::uint64_t stream_settings::*value;
  std::uint32_t version = 0;  ///< the cluster version from which it may differ from its default
};

/// The order and the defaults are on disk. Add a setting at the end, with a new cluster version.
inline constexpr auto k_stream_settings = std::to_array<stream_setting>({
    {"retention_ms", &stream_settings::retention_ms, 1},
    {"retention_bytes", &stream_settings::retention_bytes, 1},
    {"retention_records", &stream_settings::retention_records, 1},
    {"expire_ms", &stream_settings::expire_ms, 1},
    {"max_record_bytes", &stream_settings::max_record_bytes, 1},
    {"compact", &stream_settings::compact, 9},
    {"compact_lag_ms", &stream_settings::compact_lag_ms, 9},
    {"compact_within_ms", &stream_settings::compact_within_ms, 9},
    {"tombstone_ms", &stream_settings::tombstone_ms, 9},
});
static_assert(sizeof(stream_settings) == k_stream_settings.size() * sizeof(std::uint64_t),
              "each setting needs a row");

/// Frozen: commands, checkpoints and backups store these without a count, and the later ones apart.
inline constexpr auto k_first_settings = std::span(k_stream_settings).first<5>();
inline constexpr auto k_later_settings = std::span(k_stream_settings).subspan<5, 4>();
/// The *further* settings, after these, take no byte until they are used.
inline constexpr std::size_t k_frozen_settings = k_first_settings.size() + k_later_settings.size();

/// Its place in k_stream_settings.
[[nodiscard]] constexpr std::size_t number_of_setting(std::uint64_t stream_settings::*value) {
  std::size_t i = 0;
  while (k_stream_settings.at(i).value != value)
    ++i;
  return i;
}

/// All settings from this number on have their defaults.
[[nodiscard]] constexpr std::size_t end_of_unusual(const stream_settings& s) {
  std::size_t end = k_stream_settings.size();
  for (; end > 0; --end) {
    const auto value = k_stream_settings[end - 1].value;
    if (s.*value != k_usual_settings.*value) break;
  }
  return end;
}

/// True if a setting after the first five differs from its default.
[[nodiscard]] constexpr bool has_later_settings(const stream_settings& s) {
  return end_of_unusual(s) > k_first_settings.size();
}

/// What a list in a Protobuf row has of `s`, from the setting `first` on: the frozen settings, and
/// further ones up to the last that is used.
[[nodiscard]] constexpr std::span<const stream_setting> listed_settings(const stream_settings& s,
                                                                        std::size_t first = 0) {
  return std::span(k_stream_settings)
      .first(std::max(k_frozen_settings, end_of_unusual(s)))
      .subspan(first);
}

inline constexpr std::uint64_t k_compact_within_ms_min = 1000;

/// Why no stream may have these settings. Empty: it may.
[[nodiscard]] constexpr std::string_view fault_of(const stream_settings& s) {
  if (s.compact > 1) return "compact: expected true or false";
  if (s.compact_within_ms == 0) return {};
  if (s.compact_within_ms < k_compact_within_ms_min)
    return "compact_within_ms: must be 0, or at least 1000";
  if (s.compact_within_ms < s.compact_lag_ms)
    return "compact_within_ms: must be 0, or at least compact_lag_ms";
  return {};
}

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

/// `values` are the listed_settings() after the first five, or fewer.
[[nodiscard]] stream_settings with_later_settings(stream_settings settings, const auto& values) {
  auto value = values.begin();
  for (const stream_setting& one : std::span(k_stream_settings).subspan(k_first_settings.size())) {
    if (value != values.end()) settings.*one.value = std::min(*value++, k_setting_max);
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
  record_offset stable_offset{};     ///< the first of an open transaction, else `bounds.next`
  record_offset compacted_offset{};  ///< below it, no node has two records with one key
  record_offset purged_offset{};     ///< below it, tombstones may be gone
  /// Its topic had Kafka's policy `compact` before compaction existed, and has not opted in.
  bool awaits_compact = false;
  /// With the setting compact: an estimate of what compaction has left. It may exceed `bytes`.
  std::optional<std::uint64_t> live_bytes{};
};

[[nodiscard]] inline bool has_retention(const stream_settings& keep) {
  return (keep.retention_ms | keep.retention_bytes | keep.retention_records) != 0;
}

struct cursor_info {
  std::string name;
  record_offset offset;
};

}  // namespace cairn
