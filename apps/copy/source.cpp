#include "apps/copy/source.hpp"

#include "proto/saved_consumers.hpp"
#include "proto/topics.hpp"

namespace cairn::copying {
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

}  // namespace cairn::copying
