#include "apps/sim/workloads/copies/finished_copy.hpp"

#include "apps/backup/restore.hpp"
#include "apps/sim/cluster/direct_reads.hpp"
#include "storage/base/checksum.hpp"
#include "storage/sim/sim_bucket.hpp"

namespace cairn::sim {
namespace {

using value_digests = std::map<std::uint64_t, std::uint64_t>;  // by offset

void add_digests(value_digests& to, std::uint64_t offset, const shared_bytes& batch) {
  proto::batch_reader reader(batch.span());
  for (proto::record_view record; reader.next(record);)
    to[offset + reader.position() - 1] = checksum64(record.value);
}

result<value_digests> read_digests(const lone_node& from, const proto::saved_stream& s) {
  value_digests found;
  for (records_query query{.stream = s.name};;) {
    const actors::read_outcome got = read_at_last(from.store(), {query});
    if (got.code != errc::none) return error{got.code, got.detail};
    const auto& page = got.as<records_reply>();
    for (const record_frame& frame : page.frames)
      add_digests(found, frame.base_offset.value(), frame.payload);
    if (page.searched_to >= page.bounds.next) break;
    if (page.searched_to <= page.start) return error{errc::unavailable, "a read got nothing"};
    query.page.start = page.searched_to;
  }
  found.erase(found.begin(),
              found.lower_bound(s.bounds.lowest.value()));  // a frame may begin earlier
  return found;
}

struct checked_backup {
  backup::restore_plan plan;
  std::map<std::uint64_t, value_digests> records{};  // by stream id
};

result<checked_backup> take_checked_backup(const lone_node& of) {
  testing::sim_env clock;
  testing::sim_bucket bucket(clock);
  const auto target = bucket.open();
  const std::atomic<bool> never = false;
  backup::pacer pace{never};
  const backup::cluster_access link{
      "copy", [&of](const read_request& request) { return read_backup_page(of.store(), request); }};
  const auto taken = backup::take_backup(link, *target, "", true, pace);
  auto plan = taken ? backup::plan_restore(*target, {}, "", pace) : taken.error();
  if (!plan) return plan.error();
  checked_backup made{*std::move(plan)};
  status same = read_planned(backup::runs_in(*target), made.plan, pace, [&made](const auto& r) {
    add_digests(made.records[r.stream], r.offset, r.bytes);
    return status();
  });
  const auto compare = [&](const proto::backup_page& page) -> status {
    for (const proto::saved_stream& s : page.streams) {
      if (made.plan.caveats.unfinished.contains(s.name)) continue;
      const auto read = read_digests(of, s);
      if (!read) return read.error();
      if (*read != made.records[s.id])
        return error{errc::corruption,
                     fmt::format("its {} records of '{}' differ from the {} that readers get",
                                 made.records[s.id].size(), s.name, read->size())};
    }
    return {};
  };
  if (same) same = link.list_streams("", compare);
  if (!same) return same.error();
  return made;
}

}  // namespace

std::string back_up_and_expire(lone_node& with_copy) {
  auto before = take_checked_backup(with_copy);
  if (!before) return "a backup of the copy: " + before.error().detail;
  with_copy.expire_everything();
  auto after = take_checked_backup(with_copy);
  if (!after) return "a backup of the expired copy: " + after.error().detail;
  std::map<std::string_view, const v1::TopicRow*> topics;
  for (const auto& [id, row] : after->plan.kafka.topics)
    topics[after->plan.streams.at(id).name] = &row;
  for (const auto& [id, s] : after->plan.streams) {
    const v1::TopicRow* const topic = topics[first_partition_of(s.name)];
    if (s.bounds.next != before->plan.streams.at(id).bounds.next)
      return fmt::format("retention has moved the end of the copy '{}'", s.name);
    if (s.settings.compact == 0 && !copying::is_spared_copy(s.settings, topic) &&
        !after->records[id].empty())
      return fmt::format("the cluster's retention does not apply to the copy '{}'", s.name);
    // A topic's policy or the stream's own limits may remove records of a compacted stream too.
    const bool must_stay = s.settings.compact != 0 && topic == nullptr &&
                           s.settings.retention_ms == 0 && s.settings.retention_bytes == 0;
    if (must_stay && after->records[id] != before->records[id])
      return fmt::format("the cluster's retention has removed keys of the copy '{}'", s.name);
  }
  return {};
}

}  // namespace cairn::sim
