// The settings that decide what a cluster deletes, and how their values follow from the members'
// flags. Pure. See docs/internals/adr/0092-cluster-settings.md.
#pragma once

#include "storage/base/result.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace cairn {

inline constexpr std::uint64_t k_longest_transaction_ms = 86'400'000;
inline constexpr std::uint64_t k_undo_ms_default = 3'600'000;

struct cluster_settings {
  std::uint64_t retention_ms = 0;     ///< 0: no limit
  std::uint64_t retention_bytes = 0;  ///< likewise
  std::uint64_t backup_keep = 0;      ///< likewise
  std::uint64_t history_after_ms = 0;
  std::uint64_t erase_within_ms = 0;  ///< 0: no deadline
  std::uint64_t transaction_timeout_max_ms = k_longest_transaction_ms;
  std::uint64_t undo_ms = k_undo_ms_default;  ///< 0: removals are final
  std::uint64_t backup_keep_days = 0;

  bool operator==(const cluster_settings&) const = default;
};

struct cluster_setting {
  /// Which value applies while flags differ.
  enum class rule : std::uint8_t { zero_or_largest, largest, smallest_above_zero };

  std::string_view name;
  std::string_view flag;
  std::uint64_t cluster_settings::*value;
  rule careful;
  std::uint64_t least;  ///< 0 is valid too, except with rule::largest
  std::uint64_t most;
};

inline constexpr std::uint64_t k_duration_ms_max = 100ULL * 366 * 86'400'000;

/// A setting's place here is its *number*, also on disk. Applying depends on the limits.
inline constexpr std::array<cluster_setting, 8> k_cluster_settings{{
    {"retention_ms", "--retention-ms", &cluster_settings::retention_ms,
     cluster_setting::rule::zero_or_largest, 1, k_duration_ms_max},
    {"retention_bytes", "--retention-bytes", &cluster_settings::retention_bytes,
     cluster_setting::rule::zero_or_largest, 1, INT64_MAX},
    {"backup_keep", "--backup-keep", &cluster_settings::backup_keep,
     cluster_setting::rule::zero_or_largest, 1, INT32_MAX},
    {"history_after_ms", "--history-after-ms", &cluster_settings::history_after_ms,
     cluster_setting::rule::largest, 1000, k_duration_ms_max},
    {"erase_within_ms", "--erase-within-ms", &cluster_settings::erase_within_ms,
     cluster_setting::rule::smallest_above_zero, 1000, k_duration_ms_max},
    {"transaction_timeout_max_ms", "--transaction-timeout-max-ms",
     &cluster_settings::transaction_timeout_max_ms, cluster_setting::rule::largest, 1000,
     k_longest_transaction_ms},
    {"undo_ms", "--undo-ms", &cluster_settings::undo_ms, cluster_setting::rule::largest, 0,
     k_duration_ms_max},
    {"backup_keep_days", "--backup-keep-days", &cluster_settings::backup_keep_days,
     cluster_setting::rule::largest, 0, 36'600},
}};
/// Programs below cluster version 11 know only so many. They count with the defaults of the others.
inline constexpr std::size_t k_first_cluster_settings = 5;
/// Likewise below cluster version 12.
inline constexpr std::size_t k_cluster_settings_before_undo = 6;

/// By number. Nothing: the flags decide.
using set_values = std::array<std::optional<std::uint64_t>, k_cluster_settings.size()>;
/// New entries for set_values, by number.
using settings_patch = std::map<std::size_t, std::optional<std::uint64_t>>;

/// What a member was started with.
struct member_flags {
  cluster_settings values{};
  std::uint32_t given = 0;  ///< a bit for each number: the operator has named the value
  bool has_bucket = false;

  bool operator==(const member_flags&) const = default;
};

/// By node id. Nothing: the member has not announced its flags yet, and so keeps everything.
using flags_by_member = std::map<std::string, std::optional<member_flags>>;

struct settings_report {
  cluster_settings values{};  ///< in effect on the node that reports
  set_values set{};
  flags_by_member members{};  ///< empty: the cluster's version has no cluster settings
};

/// Something for an operator to put right.
struct settings_conflict {
  std::size_t setting = 0;  ///< its number
  std::string what;         ///< names the nodes and the flag; no full stop
  std::string advice;       ///< likewise no full stop
};

[[nodiscard]] std::optional<std::size_t> setting_number(std::string_view name);
/// invalid_argument: the flag refuses this value. The detail does not name the setting.
[[nodiscard]] status check_setting(const cluster_setting& setting, std::uint64_t value);
/// invalid_argument: likewise for any value, or a `retention_bytes` above 0 while a member has a
/// bucket. The detail names the setting. @pre the numbers exist.
[[nodiscard]] status check_patch(const settings_patch& patch, const flags_by_member& members);

/// The set value of each setting, or else the careful one. With a bucket, `retention_bytes` is 0.
/// To see what a removal or a recovery changes, call it with the members that remain.
[[nodiscard]] cluster_settings settings_in_effect(const set_values& set,
                                                  const flags_by_member& members);
/// How long a removal can be undone: `undo_ms`, unless erasure needs the time.
[[nodiscard]] std::uint64_t undo_window_ms(const cluster_settings& settings);
/// True if going from one value to the other may delete records or backups.
[[nodiscard]] bool keeps_less(const cluster_setting& setting, std::uint64_t from, std::uint64_t to);
/// At most one for each setting: flags that differ, a given flag that another set value beats, or a
/// set value that a bucket suspends.
[[nodiscard]] std::vector<settings_conflict> conflicts_of(const settings_report& report);

}  // namespace cairn
