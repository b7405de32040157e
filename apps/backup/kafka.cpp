#include "apps/backup/kafka.hpp"

#include "proto/record_codec.hpp"
#include "proto/topics.hpp"

namespace cairn::backup {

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
    if (first.name.contains(k_partition_mark)) continue;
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
