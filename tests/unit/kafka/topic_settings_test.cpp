#include "net/kafka/topic_settings.hpp"

#include "tests/support/mentions.hpp"

namespace cairn::net::kafka {
namespace {

/// The topic once the settings are applied.
topic_info topic_with(const topic_settings& settings, bool has_codecs = true) {
  v1::KafkaCommand::Topic command;
  settings.write_to(command, false, has_codecs);
  return {.settings = changed_by(proto::settings_of(command), {}),
          .row = std::make_shared<v1::TopicRow>(command.row())};
}

std::string shown_setting(const topic_info& topic, std::string_view name) {
  const topic_settings settings(topic);
  return settings.find(name) != nullptr ? *settings.find(name) : "(usual)";
}

TEST_CASE("topic_settings: -1 is no limit, and 0 is the tightest one") {
  topic_settings settings;
  REQUIRE_FALSE(settings.set("retention.ms", "0"));
  REQUIRE_FALSE(settings.set("retention.bytes", "-1"));
  const topic_info topic = topic_with(settings);
  CHECK(topic.settings == stream_settings{.retention_ms = 1});
  CHECK(shown_setting(topic, "retention.ms") == "0");
  CHECK(shown_setting(topic, "retention.bytes") == "-1");
}

TEST_CASE("topic_settings: compact suspends retention until delete is back") {
  topic_settings settings;
  REQUIRE_FALSE(settings.set("retention.ms", "5000"));
  REQUIRE_FALSE(settings.set("cleanup.policy", "compact"));
  const topic_info compacted = topic_with(settings);
  CHECK(compacted.settings.retention_ms == 0);
  CHECK(shown_setting(compacted, "retention.ms") == "5000");
  CHECK(needs_keys(compacted));

  topic_settings later(compacted);
  REQUIRE_FALSE(later.change_list("cleanup.policy", "delete", true));
  CHECK(shown_setting(topic_with(later), "cleanup.policy") == "compact,delete");
  CHECK(topic_with(later).settings.retention_ms == 5000);
  REQUIRE_FALSE(later.change_list("cleanup.policy", "compact", false));
  CHECK_FALSE(needs_keys(topic_with(later)));
}

TEST_CASE("topic_settings: a change through another protocol wins") {
  topic_settings settings;
  REQUIRE_FALSE(settings.set("retention.ms", "5000"));
  topic_info topic = topic_with(settings);
  topic.settings.retention_ms = 7;
  CHECK(shown_setting(topic, "retention.ms") == "7");
  topic.settings.retention_ms = 0;
  CHECK(shown_setting(topic, "retention.ms") == "(usual)");
}

TEST_CASE("topic_settings: compaction that was set over HTTP is shown, and outlasts a change") {
  const topic_info topic{.settings = {.retention_ms = 7, .compact = 1, .compact_lag_ms = 5000}};
  CHECK(needs_keys(topic));
  topic_settings settings(topic);
  CHECK(shown_setting(topic_with(settings), "cleanup.policy") == "compact");
  CHECK(shown_setting(topic_with(settings), "min.compaction.lag.ms") == "5000");
  CHECK(topic_with(settings).settings.retention_ms == 7);
  CHECK_FALSE(settings.check());
  REQUIRE_FALSE(settings.set("max.compaction.lag.ms", "4999"));
  CHECK(settings.check().code == error_code::invalid_config);
}

TEST_CASE("topic_settings: a new topic keeps its prefix's defaults, unless they are named") {
  topic_settings settings;
  REQUIRE_FALSE(settings.set("retention.bytes", "-1"));
  v1::KafkaCommand::Topic command;
  settings.write_to(command, true, true);
  CHECK(changed_by(proto::settings_of(command), {.retention_ms = 5, .retention_bytes = 6}) ==
        stream_settings{.retention_ms = 5});
}

TEST_CASE("topic_settings: takes every usual value, and names a setting that it refuses") {
  topic_settings usual;
  for (const known_setting& one : known_settings())
    CHECK_FALSE(usual.set(std::string(one.name), std::string(one.usual)));
  const std::map<std::string, std::string> bad{{"retention.ms", "-2"},
                                               {"retention.bytes", "1k"},
                                               {"cleanup.policy", "compact,x"},
                                               {"preallocate", "yes"},
                                               {"min.cleanable.dirty.ratio", "nan"},
                                               {"colour", "red"}};
  topic_settings settings;
  for (const auto& [name, value] : bad) {
    const refusal refused = settings.set(name, value);
    CHECK(refused.code == error_code::invalid_config);
    CHECK(testing::mentions(refused.message.value_or(""), {name}));
    CHECK(settings.find(name) == nullptr);
  }
}

TEST_CASE("topic_settings: a codec from an earlier cluster version applies once it is set again") {
  topic_settings settings;
  REQUIRE_FALSE(settings.set("compression.type", "lz4"));
  CHECK(fetch_codec(topic_with(settings)) == codec::lz4);
  const topic_info old = topic_with(settings, false);
  CHECK(fetch_codec(old) == codec::none);
  settings.replaces(topic_settings(old));
  CHECK(fetch_codec(topic_with(settings)) == codec::none);

  settings = topic_settings(old);
  REQUIRE_FALSE(settings.set("retention.ms", "5"));
  CHECK(fetch_codec(topic_with(settings)) == codec::none);
  REQUIRE_FALSE(settings.set("compression.type", "lz4"));
  CHECK(fetch_codec(topic_with(topic_settings(topic_with(settings)))) == codec::lz4);
  REQUIRE_FALSE(settings.set("compression.type", "producer"));
  CHECK(fetch_codec(topic_with(settings)) == codec::none);
}

}  // namespace
}  // namespace cairn::net::kafka
