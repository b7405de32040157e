#include "apps/backup/kafka.hpp"

#include "proto/record_codec.hpp"
#include "proto/topics.hpp"

namespace cairn::backup {
namespace {

void add_group(std::map<std::string, v1::SavedKafka::Group>& to, v1::SavedKafka::Group& group) {
  if (group.offsets().empty()) return;
  const auto [known, added] = to.try_emplace(group.id());
  if (added) return known->second.Swap(&group);
  known->second.MergeFrom(group);
}

}  // namespace

status saved_kafka::take(const proto::backup_page& page) {
  if (page.runs.empty()) return {};
  auto part = proto::attached<v1::SavedKafka>(page);
  if (!part) return part.error();
  for (v1::SavedKafka::Topic& topic : *part->mutable_topics())
    topics[topic.stream_id()].Swap(topic.mutable_row());
  for (v1::SavedKafka::Group& group : *part->mutable_groups())
    add_group(groups, group);
  return {};
}

void saved_kafka::add(saved_kafka other) {
  topics.merge(other.topics);
  for (auto& [id, group] : other.groups)
    add_group(groups, group);
}

void saved_kafka::keep(const std::function<bool(std::uint64_t)>& stream) {
  std::erase_if(topics, [&](const auto& row) { return !stream(row.first); });
  for (auto& [id, group] : groups) {
    auto& offsets = *group.mutable_offsets();
    offsets.erase(std::remove_if(offsets.begin(), offsets.end(),
                                 [&](const auto& one) { return !stream(one.stream_id()); }),
                  offsets.end());
  }
  std::erase_if(groups, [](const auto& row) { return row.second.offsets().empty(); });
}

kafka_names saved_kafka::names(const std::function<std::string(std::uint64_t)>& name_of) const {
  kafka_names all;
  for (const auto& [id, row] : topics)
    all.topics.insert(name_of(id));
  all.topics.erase("");
  const auto counts = [&](const auto& one) { return !name_of(one.stream_id()).empty(); };
  for (const auto& [id, group] : groups) {
    if (std::ranges::any_of(group.offsets(), counts)) all.groups.insert(proto::cursor_of_group(id));
  }
  return all;
}

status keep_only_kafka(proto::backup_page& page) {
  if (page.runs.empty()) return {};
  auto part = proto::attached<v1::SavedKafka>(page);
  if (!part) return part.error();
  part->DiscardUnknownFields();
  page.runs.clear();
  if (part->ByteSizeLong() > 0) proto::attach(page, *part);
  return {};
}

bool has_kafka_fields(const proto::saved_run& r) {
  proto::batch_reader reader(r.bytes.span());
  for (proto::record_view record; reader.next(record);) {
    if (record.producer_time_ms || record.tombstone) return true;
    for (const proto::header_view& header : record.headers) {
      if (header.is_null) return true;
    }
  }
  return false;
}

topic_streams join_partitions(std::map<std::uint64_t, proto::saved_stream>& streams,
                              saved_kafka& kafka, name_set& strays) {
  std::map<std::string, proto::saved_stream*> partitions;
  for (auto& [id, s] : streams) {
    if (first_partition_of(s.name) != s.name) partitions[s.name] = &s;
  }
  topic_streams topics;
  if (partitions.empty() && kafka.topics.empty()) return topics;
  for (auto& [id, first] : streams) {
    if (first.name.find(k_partition_mark) != std::string::npos) continue;
    std::vector ids{id};
    while (const auto next = partitions.extract(
               partition_stream(first.name, static_cast<std::uint32_t>(ids.size())))) {
      first.settings.expire_ms = 0;  // it is from before the topic had partitions
      next.mapped()->settings = first.settings;
      ids.push_back(next.mapped()->id);
    }
    if (ids.size() == 1 && !kafka.topics.contains(id)) continue;
    kafka.topics[id].set_partitions(static_cast<std::uint32_t>(ids.size()));
    topics[id] = std::move(ids);
  }
  for (const auto& [name, s] : partitions)
    strays.insert(name);
  return topics;
}

}  // namespace cairn::backup
