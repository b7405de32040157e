#include "apps/move/kafka/topics.hpp"

#include <algorithm>

namespace cairn::moving {
namespace {

constexpr std::size_t k_configs_per_request = 200;

kafka_reply take_configs(rd_kafka_event_t* event, kafka_topics& into) {
  for (const auto* resource : items_of(rd_kafka_DescribeConfigs_result_resources, event)) {
    const auto topic = into.find(rd_kafka_ConfigResource_name(resource));
    if (topic == into.end()) continue;
    if (const auto code = rd_kafka_ConfigResource_error(resource))
      return {code, fmt::format("topic '{}'", topic->first)};
    for (const auto* entry : items_of(rd_kafka_ConfigResource_configs, resource)) {
      const char* const value = rd_kafka_ConfigEntry_value(entry);
      if (value == nullptr) continue;
      topic->second.config[rd_kafka_ConfigEntry_name(entry)] = {
          value, rd_kafka_ConfigEntry_source(entry) == RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG};
    }
  }
  return {};
}

status add_configs(kafka_link& link, kafka_topics& topics) {
  status done;
  for (auto next = topics.begin(); done && next != topics.end();) {
    std::vector<rd_kafka_ConfigResource_t*> asked;
    for (; next != topics.end() && asked.size() < k_configs_per_request; ++next)
      asked.push_back(rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, next->first.c_str()));
    done = link.administer(
        link.committed(), "read the settings (DescribeConfigs)",
        [&](auto* options, auto* queue) {
          rd_kafka_DescribeConfigs(link.committed(), asked.data(), asked.size(), options, queue);
        },
        [&](auto* event) { return take_configs(event, topics); });
    rd_kafka_ConfigResource_destroy_array(asked.data(), asked.size());
  }
  return done;
}

}  // namespace

result<kafka_topics> describe_topics(kafka_link& link,
                                     const std::function<bool(const std::string&)>& is_wanted) {
  kafka_topics found;
  status done = link.patiently("list the topics", [&]() -> kafka_reply {
    owned_metadata all;
    if (auto reply = link.list_topics(link.committed(), all); !reply.ok()) return reply;
    found.clear();
    for (const auto& one : std::span(all->topics, static_cast<std::size_t>(all->topic_cnt))) {
      if (!is_wanted(one.topic)) continue;
      if (one.err != 0 || one.partition_cnt == 0)
        return {one.err != 0 ? one.err : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE,
                fmt::format("topic '{}'", one.topic)};
      found[one.topic].partitions = one.partition_cnt;
      const std::span partitions(one.partitions, static_cast<std::size_t>(one.partition_cnt));
      found[one.topic].replicas =
          std::ranges::min(partitions, {}, &rd_kafka_metadata_partition_t::replica_cnt).replica_cnt;
    }
    return {};
  });
  if (done) done = add_configs(link, found);
  if (!done) return done.error();
  return found;
}

topic_config topic_defaults(kafka_link& link) {
  std::string first;
  const auto sample = describe_topics(link, [&first](const std::string& name) {
    if (first.empty()) first = name;
    return name == first;
  });
  if (!sample || sample->empty()) return {};
  topic_config defaults = sample->begin()->second.config;
  std::erase_if(defaults, [](const auto& one) { return one.second.is_own; });
  return defaults;
}

std::vector<partition_id> partitions_of(const kafka_topics& topics) {
  std::vector<partition_id> all;
  for (const auto& [name, topic] : topics) {
    for (std::int32_t i = 0; i < topic.partitions; ++i)
      all.push_back({name, i});
  }
  return all;
}

status create_topic(kafka_link& link, const std::string& name, const kafka_topic& topic) {
  const owned<rd_kafka_NewTopic_t, rd_kafka_NewTopic_destroy> wanted(
      rd_kafka_NewTopic_new(name.c_str(), topic.partitions, -1, nullptr, 0));
  CAIRN_CHECK(wanted != nullptr, "a topic cannot have {} partitions", topic.partitions);
  for (const auto& [setting, one] : topic.config)
    rd_kafka_NewTopic_set_config(wanted.get(), setting.c_str(), one.value.c_str());
  return link.administer(
      link.committed(), fmt::format("create topic '{}'", name),
      [&](auto* options, auto* queue) {
        auto* one = wanted.get();
        rd_kafka_CreateTopics(link.committed(), &one, 1, options, queue);
      },
      [](auto* event) -> kafka_reply {
        for (const auto* one : items_of(rd_kafka_CreateTopics_result_topics, event)) {
          const char* const text = rd_kafka_topic_result_error_string(one);
          if (const auto code = rd_kafka_topic_result_error(one))
            return {code, text != nullptr ? text : ""};
        }
        return {};
      });
}

result<by_partition<std::int64_t>> offsets_at(kafka_link& link, rd_kafka_t* client,
                                              const std::vector<partition_id>& partitions,
                                              std::int64_t time_ms) {
  by_partition<std::int64_t> all;
  if (partitions.empty()) return all;
  const status done = link.patiently("read the offsets of the partitions", [&]() -> kafka_reply {
    // Without this, the client waits a second before it looks for the leaders.
    owned_metadata leaders;
    if (auto reply = link.list_topics(client, leaders); !reply.ok()) return reply;
    const owned_list list = list_of(partitions, time_ms);
    if (const auto code = rd_kafka_offsets_for_times(client, list.get(), link.attempt_ms()))
      return {code};
    for (const auto& item : items_of(list.get())) {
      const partition_id id{item.topic, item.partition};
      if (item.err != 0 || (item.offset < 0 && time_ms < 0))
        return {item.err != 0 ? item.err : RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, id.text()};
      all[id] = item.offset;
    }
    return {};
  });
  if (!done) return done.error();
  return all;
}

result<by_partition<partition_bounds>> bounds_of(kafka_link& link,
                                                 const std::vector<partition_id>& partitions) {
  by_partition<partition_bounds> all;
  const auto ask = [&](rd_kafka_t* client, std::int64_t which, auto partition_bounds::*field) {
    const auto found = offsets_at(link, client, partitions, which);
    if (!found) return status(found.error());
    for (const auto& [id, offset] : *found)
      all[id].*field = static_cast<std::uint64_t>(offset);
    return status();
  };
  // With read_committed, the end is the stable offset. In this order, a new record does not look
  // like an open transaction.
  status done = ask(link.committed(), RD_KAFKA_OFFSET_BEGINNING, &partition_bounds::first);
  if (done) done = ask(link.uncommitted(), RD_KAFKA_OFFSET_END, &partition_bounds::end);
  if (done) done = ask(link.committed(), RD_KAFKA_OFFSET_END, &partition_bounds::stable);
  if (!done) return done.error();
  for (auto& [id, one] : all) {
    one.stable = std::max(one.stable, one.first);
    one.end = std::max(one.end, one.stable);
  }
  return all;
}

}  // namespace cairn::moving
