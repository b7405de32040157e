#include "apps/move/settings.hpp"

#include "net/kafka/batch.hpp"
#include "net/kafka/topic_settings.hpp"
#include "net/text/scan.hpp"
#include "proto/topic_policy.hpp"

#include <bit>

namespace cairn::moving {
namespace {

constexpr const char* k_size_setting = "max.message.bytes";
constexpr std::string_view k_acting_settings[] = {"cleanup.policy",
                                                  "compression.type",
                                                  "delete.retention.ms",
                                                  "max.compaction.lag.ms",
                                                  k_size_setting,
                                                  "message.timestamp.type",
                                                  "min.cleanable.dirty.ratio",
                                                  "min.compaction.lag.ms",
                                                  "retention.bytes",
                                                  "retention.ms"};

/// With another value than Cairn's, Kafka would delete records or replace their timestamps.
bool protects_records(std::string_view name) {
  return name.starts_with("retention.") || name == "cleanup.policy" ||
         name == "message.timestamp.type";
}

/// max.message.bytes for a new topic. `set` is its value in Cairn, if it has one.
std::uint64_t exported_size_limit(const topic_info& topic, const std::string* set,
                                  std::string_view unsent, std::uint64_t batch_bytes) {
  std::uint64_t limit =
      net::parse_exact_u64(set != nullptr ? std::string_view(*set) : unsent).value_or(0);
  // A limit that was set as the stream's max_record_bytes does not count Kafka's framing.
  if (set != nullptr && *set != proto::stored_setting(topic.row.get(), k_size_setting))
    limit += k_kib_bytes;
  if (batch_bytes <= limit) return limit;
  // Rounding up leaves room for similar records in later passes.
  return std::min<std::uint64_t>(std::bit_ceil(batch_bytes),
                                 (batch_bytes / k_mib_bytes + 1) * k_mib_bytes);
}

bool acts(std::string_view name) {
  return std::ranges::count(k_acting_settings, name) != 0;
}

/// The value that a new topic gets if the export sends none. Empty if it is unsafe to assume one.
std::string_view value_if_unsent(const net::kafka::known_setting& known,
                                 const topic_config& defaults) {
  if (known.name.starts_with("retention.")) return {};
  if (const auto found = defaults.find(known.name); found != defaults.end())
    return found->second.value;
  if (protects_records(known.name)) return {};
  if (known.name == k_size_setting) return "1048588";
  return known.name == "compression.type" ? "producer" : known.usual;
}

}  // namespace

imported_settings import_settings(const topic_config& source, std::uint64_t largest_bytes) {
  imported_settings to;
  net::kafka::topic_settings settings;
  for (const auto& [name, one] : source) {
    if (!one.is_own && !acts(name)) continue;
    const bool raises = name == k_size_setting && net::parse_exact_u64(one.value) < largest_bytes;
    to.is_raised |= raises;
    if (settings.set(name, raises ? std::to_string(std::bit_ceil(largest_bytes)) : one.value))
      to.skipped.push_back(name);
  }
  v1::KafkaCommand::Topic command;
  settings.write_to(command, false, true);
  to.row = command.row();
  to.stream = proto::with_times_of(&to.row, changed_by(proto::settings_of(command), {}));
  to.stream.compact = proto::has_policy(&to.row, "compact") ? 1 : 0;
  to.shows_log_time = net::kafka::shows_log_time({.row = std::make_shared<v1::TopicRow>(to.row)});
  return to;
}

std::uint64_t single_batch_bytes(const proto::new_record& record) {
  // A batch's header has 61 bytes. Lengths and deltas add up to 36, and 10 for each record header.
  return 61 + 36 + 10 * record.headers.size() + size_of(record);
}

topic_config export_settings(const topic_info& topic, const topic_config& defaults,
                             std::uint64_t batch_bytes) {
  const net::kafka::topic_settings own(topic);
  topic_config all;
  for (const net::kafka::known_setting& known : net::kafka::known_settings()) {
    if (!acts(known.name)) continue;
    const std::string* const set = own.find(known.name);
    const std::string_view unsent = value_if_unsent(known, defaults);
    std::string value(protects_records(known.name) ? known.usual : unsent);
    if (set != nullptr) value = *set;
    if (known.name == k_size_setting)
      value = std::to_string(exported_size_limit(topic, set, unsent, batch_bytes));
    if (value != unsent) all[std::string(known.name)] = {std::move(value), true};
  }
  return all;
}

}  // namespace cairn::moving
