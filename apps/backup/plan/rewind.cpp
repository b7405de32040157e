#include "apps/backup/plan/rewind.hpp"

#include "apps/backup/plan/verdict.hpp"

namespace cairn::backup {
namespace {

constexpr std::string_view k_no_id = "a deletion or trim by release 0.1.0 cannot be replayed";
constexpr std::string_view k_not_copied =
    "a merge had begun at that point, but had not copied these streams yet";

/// True if the stream gets its cursors from the earlier backup, and not by the journal.
bool keeps_cursors(const evidence& known, std::uint64_t id) {
  return !known.undone.is_known && known.of(id).is_listed_earlier;
}

/// Gives the stream the cursors of the point. False: they may be of another moment.
bool rewind_cursors(const evidence& known, proto::saved_stream& s) {
  const stream_evidence& seen = known.of(s.id);
  const proto::saved_stream* const survivor = known.survivor(s.id);
  const bool had_none = s.cursors.empty() && (survivor == nullptr || survivor->cursors.empty());
  // No list shows the cursors that a deleted stream got after the earlier backup.
  const bool are_exact =
      known.undone.is_known ? had_none || !seen.is_restored_later : had_none && survivor != nullptr;
  if (keeps_cursors(known, s.id) || !mark_of(s).empty()) {
    cursor_places().apply(s);
    return are_exact;
  }
  const auto earlier = seen.is_listed_earlier ? s.cursors : std::vector<cursor_info>();
  s.cursors = survivor != nullptr ? survivor->cursors : std::vector<cursor_info>();
  known.undone.cursors.apply(s);
  return !rewind_redrives(earlier, s) && are_exact;
}

/// Replaces the streams of `known.later` with those of the point.
void rewind_streams(evidence& known) {
  restore_plan& plan = known.later;
  auto rows = std::move(known.earlier.streams);
  rows.insert(plan.streams.begin(), plan.streams.end());
  std::map<std::uint64_t, proto::saved_stream> chosen;
  std::map<std::string, std::uint64_t> ids;
  stream_judge judge(known);
  for (auto& [id, s] : rows) {
    const verdict found = judge.judge(s);
    CAIRN_CHECK(found.reasons.empty() != (found.is == verdict::finding::doubtful),
                "the verdict on stream {} and its reasons differ", id);
    for (const std::string_view reason : found.reasons)
      plan.caveats.doubtful[reason].insert(s.name);
    if (found.may_be_empty) plan.caveats.maybe_empty.insert(s.name);
    if (!found.is_restored) continue;
    if (found.bounds.next < s.bounds.next) {
      s.durable.closed = false;
      s.last_seq.clear();
      s.last_append_ms = 0;
    }
    s.last_append_ms =
        std::max(s.last_append_ms, known.of(id).trail.value_or(stream_trail{}).last_ms);
    s.bounds = found.bounds;
    s.created_ms = found.created_ms;
    plan.caveats.has_inexact_cursors |= !rewind_cursors(known, s);
    chosen.erase(std::exchange(ids[s.name], id));  // deleted, but the event was cleaned
    chosen.emplace(id, std::move(s));
  }
  for (const std::string& name : known.merged) {
    if (!ids.contains(name)) plan.caveats.doubtful[k_not_copied].insert(name);
  }
  plan.streams = std::move(chosen);
}

/// Like settings, topics come from the earlier backup if that has the stream.
void rewind_kafka(evidence& known) {
  restore_plan& plan = known.later;
  saved_kafka& earlier = known.earlier.kafka;
  auto topics = std::exchange(earlier.topics, {});
  for (auto& [id, row] : std::exchange(plan.kafka.topics, {})) {
    if (!known.of(id).is_listed_earlier) topics[id].Swap(&row);
  }
  const auto is_undone = [&](std::uint64_t id) {
    return plan.streams.contains(id) && !keeps_cursors(known, id);
  };
  known.undone.cursors.apply(plan.kafka, is_undone);
  plan.kafka.keep(is_undone);
  for (auto& [id, group] : plan.kafka.groups) {
    if (const auto before = earlier.groups.find(id); before != earlier.groups.end())
      group.set_protocol_type(before->second.protocol_type());
    for (v1::SavedKafka::Offset& one : *group.mutable_offsets()) {
      // A gap that goes on after the point is left out, and a group may be inside it.
      const std::uint64_t end = plan.streams[one.stream_id()].bounds.next.value();
      if (!known.undone.is_known || known.of(one.stream_id()).is_restored_later ||
          known.later_gaps.first_in({one.stream_id(), end, 1, 0, 0, {}}))
        one.set_offset(std::min(one.offset(), end));
    }
  }
  if (!known.undone.is_known) plan.kafka.add(std::move(earlier));
  plan.kafka.topics = std::move(topics);
}

/// No backup shows what was acknowledged between two of them. With the consumers of the earlier
/// one, those records are delivered again, and none is lost.
void rewind_consumers(evidence& known) {
  restore_plan& plan = known.later;
  const saved_consumers later = std::exchange(plan.consumers, std::move(known.earlier.consumers));
  if (!plan.consumers.names().empty()) plan.caveats.consumers_from = known.earlier.source.number;
  for (const auto& [name, row] : later.subscriptions) {
    if (row.created_ms() <= known.created_by_ms() + (known.point.time_ms ? 0 : 1) &&
        plan.consumers.subscriptions.emplace(name, row).second)
      plan.caveats.unplaced.subscriptions.insert(name);
  }
  for (const auto& [name, row] : later.cursors) {
    if (plan.consumers.cursors.emplace(name, row).second)
      plan.caveats.unplaced.cursors.insert(name);
  }
}

}  // namespace

result<restore_plan> rewind(target& from, const manifest& earlier, restore_plan later,
                            const restore_point& point, std::uint64_t thinned_stream, pacer& pace) {
  evidence known(std::move(later), point);
  if (const status collected = known.collect(from, earlier, pace); !collected)
    return collected.error();
  // The verdicts rely on the order of ids, which start at 1.
  for (const restore_plan* const one : {&known.earlier, &known.later}) {
    if (one->streams.contains(0))
      return error{
          errc::corruption,
          fmt::format("backup {} is damaged: it lists a stream without an id", one->source.number)};
  }
  restore_plan& plan = known.later;
  std::vector<parcel>& parcels = plan.source.records;
  std::erase_if(parcels, [&](const parcel& p) { return p.begin >= known.end; });
  parcels.insert(parcels.begin(), earlier.records.begin(), earlier.records.end());
  plan.source.position = known.end;
  plan.hidden.add(known.earlier.aborted);
  if (earlier.number != 0) plan.cluster.defaults = known.earlier.cluster.defaults;
  plan.caveats.may_lack_streams = may_lack_streams(known);
  if (!known.without_id.empty()) plan.caveats.doubtful[k_no_id] = known.without_id;
  // The later list lacks a deleted stream, and the earlier one lacks a new one.
  for (const restore_plan* const one : {&known.earlier, &known.later}) {
    if (const auto s = one->streams.find(thinned_stream); s != one->streams.end())
      plan.caveats.doubtful[k_thinned_append].insert(s->second.name);
  }
  rewind_streams(known);
  // The later backup may know nothing about a stream that was deleted before it.
  for (const auto& [id, offset] : known.earlier.purged_offset)
    plan.purged_offset[id] = std::max(plan.purged_offset[id], offset);
  known.splits->add_doubts(plan);
  doubt_partial_import(known.undone.imported, plan);
  rewind_kafka(known);
  rewind_consumers(known);
  return std::move(plan);
}

}  // namespace cairn::backup
