#include "proto/topic_policy.hpp"

#include "proto/cairn/v1/kafka.pb.h"

#include <charconv>

namespace cairn::proto {
namespace {

/// Leaves `to` alone unless the text starts with a number.
template <class Number>
void parse_setting(std::string_view text, Number& to) {
  if (!text.empty()) std::from_chars(text.data(), text.data() + text.size(), to);
}

}  // namespace

std::uint64_t time_of_setting(const stream_setting& setting, std::string_view text) {
  std::uint64_t time_ms = k_usual_settings.*setting.value;
  parse_setting(text, time_ms);
  if (text.empty() || setting.value != &stream_settings::compact_within_ms)
    return std::min(time_ms, k_setting_max);
  return time_ms > k_setting_max ? 0 : std::max(time_ms, k_compact_within_ms_min);
}

std::string_view stored_setting(const v1::TopicRow* topic, std::string_view name) {
  if (topic == nullptr) return {};
  for (const v1::TopicRow::Setting& one : topic->settings()) {
    if (one.name() == name) return one.value();
  }
  return {};
}

bool has_policy(const v1::TopicRow* topic, std::string_view word) {
  return stored_setting(topic, k_cleanup_policy).contains(word);
}

dirty_limits dirty_limits_of(const v1::TopicRow* topic) {
  dirty_limits limits;
  parse_setting(stored_setting(topic, "min.cleanable.dirty.ratio"), limits.ratio);
  parse_setting(stored_setting(topic, "segment.bytes"), limits.bytes);
  parse_setting(stored_setting(topic, "segment.ms"), limits.age_ms);
  limits.age_ms = std::min(limits.age_ms, k_setting_max);
  return limits;
}

stream_settings with_times_of(const v1::TopicRow* topic, stream_settings settings) {
  for (const stream_setting& one : k_compaction_times) {
    if (const std::string_view text = stored_setting(topic, one.name); !text.empty())
      settings.*one.value = time_of_setting(one, text);
  }
  // Earlier releases stored any pair of values.
  if (settings.compact_within_ms != 0)
    settings.compact_within_ms = std::max(settings.compact_within_ms, settings.compact_lag_ms);
  return settings;
}

bool drop_overruled(v1::TopicRow& topic, const settings_change& change,
                    const stream_settings& before) {
  const std::uint64_t compact = changed_by(change, before).compact;
  const bool drops_policy =
      compact != before.compact && (compact != 0) != has_policy(&topic, "compact");
  const auto is_overruled = [&](const v1::TopicRow::Setting& one) {
    if (one.name() == k_cleanup_policy) return drops_policy;
    return std::ranges::any_of(k_compaction_times, [&](const stream_setting& named) {
      return named.name == one.name() && change.at(number_of_setting(named.value));
    });
  };
  const int count = topic.settings_size();
  for (int i = count - 1; i >= 0; --i) {
    if (is_overruled(topic.settings(i))) topic.mutable_settings()->DeleteSubrange(i, 1);
  }
  return topic.settings_size() != count;
}

}  // namespace cairn::proto
