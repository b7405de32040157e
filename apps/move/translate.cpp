#include "apps/move/translate.hpp"

#include "apps/move/activity.hpp"
#include "apps/move/kafka/reader.hpp"
#include "apps/move/unread_search.hpp"

namespace cairn::moving {
namespace {

/// Kafka's offset of the first record of each range. Each ends with its partition.
result<std::vector<std::uint64_t>> find_in_kafka(const move_job& job, const cairn_topics& source,
                                                 const by_partition<exported_partition>& exported,
                                                 const std::vector<offset_range>& unread) {
  std::vector<unread_search> searches;
  std::vector<offset_range> tails;
  for (const offset_range& one : unread) {
    const exported_partition& copy = exported.at(one.partition);
    searches.emplace_back(copy.is_compacted);
    // Gaps in either cluster only move the record up from here.
    const std::uint64_t dense = copy.progress.dense_next;
    const std::uint64_t first = dense - std::min(dense, one.end - one.first);
    tails.push_back(
        {one.partition, std::max(first, copy.in_kafka.first), copy.progress.kafka_next});
  }
  status done = read_cairn(job.cluster, source, unread, [&](auto i, auto, auto& record) {
    searches[i].want(record);
    return status();
  });
  if (done)
    done = read_kafka(job.kafka, tails, [&](auto i, auto, auto& record) {
      searches[i].count(record);
      return status();
    });
  if (done)
    done = read_kafka(job.kafka, tails, [&](auto i, auto offset, auto& record) {
      searches[i].find(offset, record);
      return status();
    });
  if (!done) return done.error();
  std::vector<std::uint64_t> found;
  for (std::size_t i = 0; i < unread.size(); ++i) {
    const partition_id& id = unread[i].partition;
    if (!searches[i].is_sure())
      return error{errc::unavailable,
                   fmt::format("Kafka is removing records of {}; repeat the command", id.text())};
    if (searches[i].lacks_records())
      return error{
          errc::not_found,
          fmt::format("Kafka has deleted records of {} that a group has not read. Delete the topic "
                      "in Kafka, "
                      "and export it again. Or skip them with 'cairn groups reset'",
                      id.text())};
    found.push_back(searches[i].found().value_or(exported.at(id).in_kafka.end));
  }
  return found;
}

}  // namespace

status translate_offsets(const move_job& job, const cairn_topics& source,
                         const by_partition<exported_partition>& exported, group_states& groups) {
  by_partition<std::map<std::uint64_t, std::vector<std::int64_t*>>> wanted;
  for (auto& [name, group] : groups) {
    backup::name_set behind;
    for (auto& [id, one] : group.offsets) {
      const exported_partition& copy = exported.at(id);
      const auto is_same = [&copy](std::uint64_t offset) {
        return offset >= copy.in_kafka.first && offset < copy.progress.same_below;
      };
      // librdkafka commits no negative offset. Of those, -1 is the end.
      const auto own = one.offset == RD_KAFKA_OFFSET_END
                           ? copy.progress.next
                           : static_cast<std::uint64_t>(std::max<std::int64_t>(one.offset, 0));
      // Kafka may still have what Cairn has removed.
      const std::uint64_t next =
          is_same(own) ? own : std::max(own, source.partitions.at(id).offsets().first);
      if (next != own && one.offset >= 0) behind.insert(id.topic);
      one.offset = static_cast<std::int64_t>(is_same(next) ? next : copy.in_kafka.end);
      if (!is_same(next) && next < copy.progress.next) wanted[id][next].push_back(&one.offset);
    }
    job.report.warn(
        group_name(name) + " skips unread records that Cairn has removed from these topics",
        behind);
  }
  // Each round takes one offset of each partition.
  while (!wanted.empty()) {
    std::vector<offset_range> unread;
    unread.reserve(wanted.size());
    for (const auto& [id, offsets] : wanted)
      unread.push_back({id, offsets.begin()->first, exported.at(id).progress.next});
    const auto found = find_in_kafka(job, source, exported, unread);
    if (!found) return found.error();
    for (std::size_t i = 0; i < unread.size(); ++i) {
      const auto users = wanted.at(unread[i].partition).extract(unread[i].first);
      for (std::int64_t* const offset : users.mapped())
        *offset = static_cast<std::int64_t>((*found)[i]);
    }
    std::erase_if(wanted, [](const auto& one) { return one.second.empty(); });
  }
  return {};
}

}  // namespace cairn::moving
