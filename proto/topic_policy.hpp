// What the stored settings of a Kafka topic mean for compaction. Pure.
#pragma once

#include "storage/base/topic.hpp"

namespace cairn::proto {

inline constexpr std::string_view k_cleanup_policy = "cleanup.policy";

/// A stream is due when its new records are `ratio` of its bytes, and are this large or this old.
struct dirty_limits {
  double ratio = 0.5;
  std::uint64_t bytes = std::uint64_t{16} << 20U;
  std::uint64_t age_ms = 86'400'000;
};

/// Kafka's names for the times of compaction.
inline constexpr std::array<stream_setting, 3> k_compaction_times{{
    {"min.compaction.lag.ms", &stream_settings::compact_lag_ms},
    {"max.compaction.lag.ms", &stream_settings::compact_within_ms},
    {"delete.retention.ms", &stream_settings::tombstone_ms},
}};
/// The stream's value for Kafka's `text`. The default if that is empty.
[[nodiscard]] std::uint64_t time_of_setting(const stream_setting& setting, std::string_view text);

// In all of these, `topic` is null for a stream without a row.

/// Empty: it is not set.
[[nodiscard]] std::string_view stored_setting(const v1::TopicRow* topic, std::string_view name);
[[nodiscard]] bool has_policy(const v1::TopicRow* topic, std::string_view word);
[[nodiscard]] dirty_limits dirty_limits_of(const v1::TopicRow* topic);
/// `settings` with the times that the topic names.
[[nodiscard]] stream_settings with_times_of(const v1::TopicRow* topic, stream_settings settings);

/// Removes what a change through another protocol overrules. False: there is none.
[[nodiscard]] bool drop_overruled(v1::TopicRow& topic, const settings_change& change,
                                  const stream_settings& before);

}  // namespace cairn::proto
