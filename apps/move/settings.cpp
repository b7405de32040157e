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

bool acts(std::string_view name) {
  return std::ranges::count(k_acting_settings, name) != 0;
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

topic_config export_settings(const topic_info& topic) {
  const net::kafka::topic_settings own(topic);
  topic_config all;
  for (const net::kafka::known_setting& known : net::kafka::known_settings()) {
    const std::string* const value = own.find(known.name);
    // With Cairn's default, Kafka would decompress what producers send.
    if (acts(known.name) && (value != nullptr || known.name != "compression.type"))
      all[std::string(known.name)] = {value != nullptr ? *value : std::string(known.usual), true};
  }
  // Without a limit of its own, a stream may have records of any size. Kafka also counts framing.
  const std::uint64_t limit = topic.settings.max_record_bytes;
  all[k_size_setting].value =
      std::to_string((limit != 0 ? limit : net::kafka::k_batch_bytes_max) + k_kib_bytes);
  return all;
}

}  // namespace cairn::moving
