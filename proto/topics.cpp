#include "proto/topics.hpp"

#include "proto/command.hpp"

#include <fmt/format.h>

namespace cairn::proto {

bool is_topic_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '.' ||
         c == '_' || c == '-';
}

bool is_kafka_topic_name(std::string_view name) {
  return !name.empty() && name.size() <= k_topic_name_bytes_max && name != "." && name != ".." &&
         std::ranges::all_of(name, is_topic_character);
}

std::string stream_of_topic(std::string_view topic) {
  return std::string(topic.starts_with('_') ? k_reserved_topic_prefix : "").append(topic);
}

std::string_view topic_of_stream(std::string_view stream) {
  const bool is_reserved = stream.starts_with(k_reserved_topic_prefix) &&
                           stream.substr(k_reserved_topic_prefix.size()).starts_with('_');
  return stream.substr(is_reserved ? k_reserved_topic_prefix.size() : 0);
}

v1::GroupMember bare_member(const v1::GroupMember& of) {
  v1::GroupMember bare;
  bare.set_id(of.id());
  if (of.has_instance()) bare.set_instance(of.instance());
  bare.set_client_id(of.client_id());
  bare.set_client_host(of.client_host());
  bare.set_session_timeout_ms(of.session_timeout_ms());
  bare.set_rebalance_timeout_ms(of.rebalance_timeout_ms());
  return bare;
}

// The Kafka port accepts no other words in a policy.
bool is_compact_only(const v1::TopicRow& topic) {
  return std::ranges::any_of(topic.settings(), [](const v1::TopicRow::Setting& one) {
    return one.name() == "cleanup.policy" && one.value().contains("compact") &&
           !one.value().contains("delete");
  });
}

std::string cursor_of_group(std::string_view id) {
  std::string name;
  for (const char c : id) {
    const bool is_reserved = name.empty() && (c == '_' || id == "." || id == "..");
    if (!is_reserved && (is_topic_character(c) || c == ':' || c == '@' || c == '+')) {
      name += c;
    } else {
      name += fmt::format("={:02X}", static_cast<unsigned char>(c));
    }
  }
  return name;
}

bool is_group_id(std::string_view id) {
  return !id.empty() && id.size() <= k_group_name_bytes_max &&
         cursor_of_group(id).size() <= k_group_name_bytes_max;
}

std::string permission_of_group(std::string_view id) {
  return std::string(k_group_permission_prefix) + cursor_of_group(id);
}

settings_change settings_of(const v1::KafkaCommand::Topic& topic) {
  settings_change change;
  const auto set = [&change](std::uint64_t stream_settings::*setting, std::uint64_t value) {
    const auto* const found = std::ranges::find(k_stream_settings, setting, &stream_setting::value);
    change.at(static_cast<std::size_t>(found - k_stream_settings.begin())) =
        std::min(value, k_setting_max);
  };
  if (topic.has_retention_ms()) set(&stream_settings::retention_ms, topic.retention_ms());
  if (topic.has_retention_bytes()) set(&stream_settings::retention_bytes, topic.retention_bytes());
  if (topic.has_max_record_bytes())
    set(&stream_settings::max_record_bytes, topic.max_record_bytes());
  return change;
}

std::string removals_of(std::string_view stream, std::uint32_t partitions) {
  std::string all;
  for (std::uint32_t i = 0; i < partitions; ++i) {
    const std::string name = partition_stream(stream, i);
    const command removal{.stream = name, .what = op::remove{}};
    all += encode_write({&removal, 1}).payload.text();
  }
  return all;
}

}  // namespace cairn::proto
