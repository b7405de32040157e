// Kafka's settings of a topic. Three are limits of its streams, and two change how records are
// sent. The state reads those of proto/topic_policy.hpp. The others are only kept. Pure.
#pragma once

#include "net/kafka/codecs.hpp"
#include "net/kafka/errors.hpp"
#include "proto/topics.hpp"

#include <map>
#include <span>

namespace cairn::net::kafka {

struct known_setting {
  /// The numbers are Kafka's.
  enum class type : std::int8_t { boolean = 1, text = 2, number = 5, ratio = 6, list = 7 };

  std::string_view name;
  std::string_view usual;
  type kind = type::number;
  std::string_view choices{};  ///< of a text or list, between spaces; empty: any
  std::int64_t least = 0;      ///< of a number
};

/// By name.
[[nodiscard]] std::span<const known_setting> known_settings();

/// The settings that a topic has of its own, by name. Invariant: all are known and valid, except
/// for the progress of an import, which is only carried along.
class topic_settings {
public:
  topic_settings() = default;
  /// What was set through another protocol wins over what a Kafka client has set before.
  explicit topic_settings(const topic_info& topic);

  /// invalid_config names the setting and what it takes. Without a value, goes back to the usual.
  [[nodiscard]] refusal set(const std::string& name, const std::optional<std::string>& value);
  /// Adds the words of `value` to a list, or takes them out.
  [[nodiscard]] refusal change_list(const std::string& name, std::string_view value, bool adds);
  /// invalid_config: two settings contradict each other.
  [[nodiscard]] refusal check() const;
  /// Null: it has the usual value.
  [[nodiscard]] const std::string* find(std::string_view name) const;

  /// For settings that replace all of `before`. A tool that sends them again unchanged must not
  /// turn on a codec that had no effect so far, because a consumer may lack it.
  void replaces(const topic_settings& before);

  /// Fills in the settings of a command. With `keeps_defaults`, it leaves those of a new stream
  /// alone unless they are named. Without `has_codecs`, compression.type is only kept.
  void write_to(v1::KafkaCommand::Topic& command, bool keeps_defaults, bool has_codecs) const;

private:
  [[nodiscard]] bool keeps_everything() const;

  std::map<std::string, std::string, std::less<>> values_;
  // Retention that another protocol gave a compacted stream outlasts changes of other settings.
  stream_settings in_force_;
  bool compresses_ = false;  // see TopicRow
};

/// Cheap enough for each request.
[[nodiscard]] bool needs_keys(const topic_info& topic);
[[nodiscard]] bool shows_log_time(const topic_info& topic);
[[nodiscard]] codec fetch_codec(const topic_info& topic);

}  // namespace cairn::net::kafka
