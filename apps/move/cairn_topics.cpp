#include "apps/move/cairn_topics.hpp"

#include "net/text/scan.hpp"
#include "proto/lost_records.hpp"
#include "storage/base/checksum.hpp"

namespace cairn::moving {
namespace {

partition_id partition_of(std::string_view stream) {
  const std::string_view first = first_partition_of(stream);
  const auto number = first == stream ? 0 : *net::parse_exact_u64(stream.substr(first.size() + 1));
  return {std::string(proto::topic_of_stream(first)), static_cast<std::int32_t>(number)};
}

void join_topics(const backup::saved_kafka& kafka, const std::map<std::uint64_t, partition_id>& ids,
                 cairn_topics& to) {
  for (const auto& [id, s] : to.partitions) {
    const auto [topic, is_new] = to.topics.try_emplace(id.topic, topic_info{s.name, s.id, 0});
    ++topic->second.partitions;
    topic->second.is_unfinished |= !backup::mark_of(s).empty();
    if (!is_new) continue;
    topic->second.settings = s.settings;
    if (const auto row = kafka.topics.find(s.id); row != kafka.topics.end())
      topic->second.row = std::make_shared<v1::TopicRow>(row->second);
  }
  const partition_id usual{std::string(k_default_stream), 0};
  if (const auto topic = to.topics.find(usual.topic);
      topic != to.topics.end() && topic->second.partitions == 1 && !topic->second.is_unfinished &&
      to.partitions.at(usual).bounds.next.value() == 0) {
    to.topics.erase(topic);
    to.partitions.erase(usual);
  }
  for (const auto& [name, group] : kafka.groups) {
    for (const v1::SavedKafka::Offset& one : group.offsets()) {
      const auto id = ids.find(one.stream_id());
      if (id == ids.end() || !to.partitions.contains(id->second)) continue;
      const auto offset = static_cast<std::int64_t>(one.offset());
      to.groups[group.id()].offsets[id->second] = {
          one.negative_offset() < 0 ? one.negative_offset() : offset, one.text()};
    }
  }
}

}  // namespace

std::optional<std::uint64_t> cairn_partition::cursor(std::string_view cursor_name) const {
  const auto found = std::ranges::find(cursors, cursor_name, &cursor_info::name);
  return found == cursors.end() ? std::nullopt : std::optional(found->offset.value());
}

result<cairn_topics> list_cairn_topics(const backup::cluster_access& cluster,
                                       const std::string& prefix,
                                       const std::function<bool(const std::string&)>& is_wanted) {
  cairn_topics found;
  backup::saved_kafka kafka;
  std::map<std::uint64_t, partition_id> ids;
  const auto by_id = [&](std::uint64_t id) {
    return ids.contains(id) ? &found.partitions.at(ids.at(id)) : nullptr;
  };
  const status listed = cluster.list_streams(prefix, [&](proto::backup_page& page) {
    found.time_ms = page.time_ms;
    for (proto::saved_stream& s : page.streams) {
      const partition_id id = partition_of(s.name);
      if (!is_wanted(id.topic)) continue;
      if (proto::is_kafka_topic_name(id.topic)) {
        const std::uint64_t end = s.bounds.next.value();
        ids[s.id] = id;
        found.partitions[id] = {std::move(s), end};
      } else {
        found.forbidden.insert(id.topic);
      }
    }
    for (const proto::compaction_mark& mark : page.marks) {
      if (auto* const s = by_id(mark.stream)) s->compaction = mark;
    }
    for (const proto::saved_range& open : page.open) {
      if (auto* const s = by_id(open.stream)) s->stable = std::min(s->stable, open.first);
    }
    return kafka.take(page);
  });
  if (!listed) return listed.error();
  join_topics(kafka, ids, found);
  return found;
}

status require_stream_reads(const backup::cluster_access& cluster) {
  const removed_place nothing{.stream = 1, .offset = 1, .end = 1};
  const auto page = cluster.read({.what = removed_query{.places = {nothing}}});
  if (page.code() == errc::not_found)
    return error{errc::unsupported, "this needs release 0.18.0 or later on all nodes"};
  return page ? status() : page.error();
}

status read_cairn(const backup::cluster_access& cluster, const cairn_topics& from,
                  const std::vector<offset_range>& ranges, const record_sink& take,
                  const purge_sink& purged) {
  std::vector<removed_place> places;
  std::map<std::uint64_t, std::size_t> range_of;
  for (std::size_t i = 0; i < ranges.size(); ++i) {
    if (ranges[i].first >= ranges[i].end) continue;
    places.push_back({.stream = from.partitions.at(ranges[i].partition).id,
                      .offset = ranges[i].first,
                      .end = ranges[i].end});
    range_of[places.back().stream] = i;
  }
  std::vector<proto::header_view> headers;
  const auto take_run = [&](const removed_place& left, const proto::compaction_mark& mark,
                            const proto::saved_run& r) -> status {
    const std::size_t range = range_of.at(r.stream);
    if (proto::is_lost(r.bytes.text()))
      return error{errc::corruption,
                   fmt::format("{}: offsets {} to {} are lost; trim the stream past them",
                               ranges[range].partition.text(), r.offset, r.offset + r.count - 1)};
    status taken = purged ? purged(range, left.offset, mark.purged_offset) : status();
    proto::batch_reader reader(r.bytes.span());
    for (proto::record_view one; taken && reader.next(one);) {
      const std::uint64_t offset = r.offset + reader.position() - 1;
      if (offset < left.offset || offset >= left.end) continue;
      headers.clear();
      for (const proto::header_view& header : one.headers)
        headers.push_back(header);
      taken = take(range, offset,
                   {one.value, one.key, headers, one.kind, one.content_type,
                    one.producer_time_ms.value_or(r.time_ms), one.tombstone});
    }
    return reader.ok() ? taken : reader.failure();
  };
  return cluster.read_ranges(std::move(places), take_run);
}

record_print::record_print(std::uint64_t at, const proto::new_record& record)
    : offset(at),
      time_ms(record.producer_time_ms.value_or(-1)),
      key(record.key ? checksum64(*record.key) : 0),
      is_tombstone(record.tombstone) {
  proto::batch_encoder encoder;
  encoder.append({record.value, record.key, record.headers, {}, {}, {}, record.tombstone});
  const shared_bytes encoded = encoder.finish().payload;
  digest = checksum64(encoded.span());
  bytes = encoded.size();
}

// A range may end with a gap, so it looks ever further back.
result<by_partition<record_tail>> last_records(const backup::cluster_access& cluster,
                                               const cairn_topics& from,
                                               std::vector<offset_range> left,
                                               std::uint64_t more_bytes) {
  by_partition<record_tail> found;
  for (std::uint64_t step = 4; !left.empty(); step = std::min(4 * step, k_setting_max)) {
    std::vector<offset_range> tails = left;
    for (std::size_t i = 0; i < left.size(); ++i)
      tails[i].first = left[i].end -= std::min(step, left[i].end - left[i].first);
    const status read = read_cairn(cluster, from, tails, [&](auto i, auto at, auto& record) {
      record_tail& tail = found[tails[i].partition];
      tail.bytes += tail.records.try_emplace(at, at, record).first->second.bytes;
      while (tail.reaches(more_bytes + tail.first().bytes))
        tail.bytes -= tail.records.extract(tail.records.begin()).mapped().bytes;
      return status();
    });
    if (!read) return read.error();
    std::erase_if(left, [&](auto& one) {
      return one.first == one.end ||
             (found.contains(one.partition) && found.at(one.partition).reaches(more_bytes));
    });
  }
  return found;
}

}  // namespace cairn::moving
