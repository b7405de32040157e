#include "net/kafka/topic_settings.hpp"

#include "net/kafka/batch.hpp"
#include "net/text/scan.hpp"
#include "proto/topic_policy.hpp"
#include "storage/base/text.hpp"

#include <charconv>
#include <fmt/format.h>

namespace cairn::net::kafka {
namespace {

using setting_type = known_setting::type;

constexpr std::size_t k_setting_bytes_max = 256;
constexpr std::string_view k_never = "9223372036854775807";
constexpr std::string_view k_policy = proto::k_cleanup_policy;
constexpr std::string_view k_time_type = "message.timestamp.type";
constexpr std::string_view k_codec_setting = "compression.type";

// The usual values say what Cairn does, where it does something of the kind.
constexpr known_setting k_known[] = {
    {k_policy, "delete", setting_type::list, "compact delete"},
    {"compression.gzip.level", "-1", setting_type::number, {}, -1},
    {"compression.lz4.level", "9"},
    {k_codec_setting, "uncompressed", setting_type::text,
     "uncompressed producer gzip snappy lz4 zstd"},
    {"compression.zstd.level", "3", setting_type::number, {}, -131'072},
    {"delete.retention.ms", "86400000"},
    {"file.delete.delay.ms", "60000"},
    {"flush.messages", "1"},
    {"flush.ms", "0"},
    {"follower.replication.throttled.replicas", "", setting_type::list},
    {"index.interval.bytes", "4096"},
    {"leader.replication.throttled.replicas", "", setting_type::list},
    {"local.retention.bytes", "-2", setting_type::number, {}, -2},
    {"local.retention.ms", "-2", setting_type::number, {}, -2},
    {"max.compaction.lag.ms", k_never},
    {"max.message.bytes", "1048576"},
    {"message.downconversion.enable", "false", setting_type::boolean},
    {"message.format.version", "3.0-IV1", setting_type::text},
    {"message.timestamp.after.max.ms", k_never},
    {"message.timestamp.before.max.ms", k_never},
    {"message.timestamp.difference.max.ms", k_never},
    {k_time_type, "CreateTime", setting_type::text, "CreateTime LogAppendTime"},
    {"min.cleanable.dirty.ratio", "0.5", setting_type::ratio},
    {"min.compaction.lag.ms", "0"},
    {"min.insync.replicas", "1", setting_type::number, {}, 1},
    {"preallocate", "false", setting_type::boolean},
    {"remote.log.copy.disable", "false", setting_type::boolean},
    {"remote.log.delete.on.disable", "false", setting_type::boolean},
    {"remote.storage.enable", "false", setting_type::boolean},
    {"retention.bytes", "-1", setting_type::number, {}, -1},
    {"retention.ms", "-1", setting_type::number, {}, -1},
    {"segment.bytes", "1073741824"},
    {"segment.index.bytes", "10485760"},
    {"segment.jitter.ms", "0"},
    {"segment.ms", "604800000"},
    {"unclean.leader.election.enable", "false", setting_type::boolean},
};

struct mapped_setting {
  std::string_view name;
  std::uint64_t stream_settings::*value;
  void (v1::KafkaCommand::Topic::*set)(std::uint64_t);
  bool is_retention;
};

constexpr mapped_setting k_mapped[] = {
    {"retention.ms", &stream_settings::retention_ms, &v1::KafkaCommand::Topic::set_retention_ms,
     true},
    {"retention.bytes", &stream_settings::retention_bytes,
     &v1::KafkaCommand::Topic::set_retention_bytes, true},
    {"max.message.bytes", &stream_settings::max_record_bytes,
     &v1::KafkaCommand::Topic::set_max_record_bytes, false},
};

template <class T>
std::optional<T> number_in(std::string_view text) {
  T number{};
  const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (failed != std::errc{} || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::vector<std::string_view> words_in(std::string_view text, std::string_view separator) {
  std::vector<std::string_view> words;
  while (!text.empty()) {
    if (const auto word = trimmed(take_until(text, separator)); !word.empty())
      words.push_back(word);
  }
  return words;
}

bool has_word(const std::vector<std::string_view>& words, std::string_view word) {
  return std::ranges::find(words, word) != words.end();
}

/// What the setting takes, if `value` is none of that.
std::optional<std::string> objection_to(const known_setting& setting, std::string_view value) {
  const auto choices = words_in(setting.choices, " ");
  const auto is_choice = [&](std::string_view word) { return has_word(choices, word); };
  if (value.size() > k_setting_bytes_max || !is_utf8(value))
    return fmt::format("at most {} bytes of UTF-8", k_setting_bytes_max);
  if (setting.kind == setting_type::boolean && !iequals(value, "true") && !iequals(value, "false"))
    return "true or false";
  if (setting.kind == setting_type::number && number_in<std::int64_t>(value) < setting.least)
    return fmt::format("a whole number from {}", setting.least);
  if (const double ratio = number_in<double>(value).value_or(-1);
      setting.kind == setting_type::ratio && !(ratio >= 0 && ratio <= 1))
    return "a number from 0 to 1";
  const bool is_chosen = setting.kind == setting_type::list
                             ? std::ranges::all_of(words_in(value, ","), is_choice)
                             : is_choice(value);
  if (choices.empty() || is_chosen) return std::nullopt;
  return fmt::format("{}", fmt::join(choices, " or "));
}

/// Kafka's -1 is our 0, so its 0 must be our 1.
std::uint64_t stream_value_of(const mapped_setting& setting, const std::string* value) {
  const std::int64_t number = value == nullptr ? -1 : number_in<std::int64_t>(*value).value_or(-1);
  const std::uint64_t most = setting.is_retention ? k_setting_max : k_batch_bytes_max;
  return number < 0 ? 0 : std::clamp<std::uint64_t>(static_cast<std::uint64_t>(number), 1, most);
}

refusal unknown_setting(std::string_view name) {
  return {error_code::invalid_config,
          fmt::format("'{}' is not a setting of topics", clean_text(name, 80))};
}

}  // namespace

std::span<const known_setting> known_settings() {
  return k_known;
}

topic_settings::topic_settings(const topic_info& topic) {
  if (topic.row) {
    compresses_ = topic.row->compresses();
    for (const v1::TopicRow::Setting& one : topic.row->settings())
      values_[one.name()] = one.value();
  }
  for (const mapped_setting& one : k_mapped) {
    const std::uint64_t actual = topic.settings.*one.value;
    const bool is_suspended = actual == 0 && one.is_retention && keeps_everything();
    if (is_suspended || actual == stream_value_of(one, find(one.name))) continue;
    values_[std::string(one.name)] = std::to_string(actual);
    if (actual == 0) values_.erase(std::string(one.name));
  }
  for (const stream_setting& one : proto::k_compaction_times) {
    const std::uint64_t actual = topic.settings.*one.value;
    // The state removes a stored value when another protocol sets one.
    if (actual != k_usual_settings.*one.value) values_.emplace(one.name, std::to_string(actual));
  }
  if (topic.settings.compact != 0 && !proto::has_policy(topic.row.get(), "compact"))
    values_[std::string(k_policy)] = "compact";
  if (topic.settings.compact != 0 && keeps_everything()) in_force_ = topic.settings;
}

const std::string* topic_settings::find(std::string_view name) const {
  const auto found = values_.find(name);
  return found == values_.end() ? nullptr : &found->second;
}

refusal topic_settings::set(const std::string& name, const std::optional<std::string>& value) {
  const auto* const known = std::ranges::find(k_known, name, &known_setting::name);
  if (known == std::end(k_known)) return unknown_setting(name);
  if (!value) {
    values_.erase(name);
    return {};
  }
  if (const auto expected = objection_to(*known, trimmed(*value))) {
    return {error_code::invalid_config,
            fmt::format("{}: expected {}, not '{}'", name, *expected, clean_text(*value, 80))};
  }
  values_[name] = trimmed(*value);
  if (name == k_codec_setting) compresses_ = true;
  return {};
}

void topic_settings::replaces(const topic_settings& before) {
  const std::string* const now = find(k_codec_setting);
  const std::string* const old = before.find(k_codec_setting);
  if (now != nullptr && old != nullptr && *now == *old) compresses_ = before.compresses_;
}

refusal topic_settings::change_list(const std::string& name, std::string_view value, bool adds) {
  const auto* const known = std::ranges::find(k_known, name, &known_setting::name);
  if (known == std::end(k_known)) return unknown_setting(name);
  if (known->kind != setting_type::list)
    return {error_code::invalid_config, fmt::format("{} is not a list", name)};
  if (value.size() > k_setting_bytes_max) return set(name, std::string(value));
  const std::string* const own = find(name);
  auto words = words_in(own != nullptr ? std::string_view(*own) : known->usual, ",");
  for (const std::string_view word : words_in(value, ",")) {
    if (!adds) std::erase(words, word);
    if (adds && !has_word(words, word)) words.push_back(word);
  }
  return set(name, fmt::format("{}", fmt::join(words, ",")));
}

refusal topic_settings::check() const {
  const std::string* const least = find("min.compaction.lag.ms");
  const std::string* const most = find("max.compaction.lag.ms");
  if (least == nullptr || most == nullptr ||
      number_in<std::int64_t>(*least) <= number_in<std::int64_t>(*most))
    return {};
  return {error_code::invalid_config,
          "max.compaction.lag.ms: must be at least min.compaction.lag.ms"};
}

// Kafka applies retention only under this policy. Without it, users count on the latest record of
// each key to stay.
bool topic_settings::keeps_everything() const {
  const std::string* const policy = find(k_policy);
  return policy != nullptr && !has_word(words_in(*policy, ","), "delete");
}

void topic_settings::write_to(v1::KafkaCommand::Topic& command, bool keeps_defaults,
                              bool has_codecs) const {
  if (compresses_ && has_codecs) command.mutable_row()->set_compresses(true);
  for (const auto& [name, value] : values_) {
    v1::TopicRow::Setting& one = *command.mutable_row()->add_settings();
    one.set_name(name);
    one.set_value(value);
  }
  for (const mapped_setting& one : k_mapped) {
    if (one.is_retention && keeps_everything()) {
      const std::uint64_t value = stream_value_of(one, find(one.name));
      (command.*one.set)(value == in_force_.*one.value ? value : 0);
    } else if (!keeps_defaults || find(one.name) != nullptr) {
      (command.*one.set)(stream_value_of(one, find(one.name)));
    }
  }
}

bool needs_keys(const topic_info& topic) {
  return topic.settings.compact != 0 || proto::has_policy(topic.row.get(), "compact");
}

bool shows_log_time(const topic_info& topic) {
  return proto::stored_setting(topic.row.get(), k_time_type) == "LogAppendTime";
}

codec fetch_codec(const topic_info& topic) {
  if (!topic.row || !topic.row->compresses()) return codec::none;
  const std::string_view name = proto::stored_setting(topic.row.get(), k_codec_setting);
  if (name == "gzip") return codec::gzip;
  if (name == "snappy") return codec::snappy;
  if (name == "lz4") return codec::lz4;
  return name == "zstd" ? codec::zstd : codec::none;
}

}  // namespace cairn::net::kafka
