#include "apps/backup/plan/evidence.hpp"

#include "proto/breaks.hpp"
#include "proto/merge_event.hpp"
#include "proto/record_codec.hpp"

namespace cairn::backup {

status load_streams(target& from, const manifest& backup, restore_plan& to) {
  to.source = backup;
  return read_parcels(from, backup, backup.streams,
                      [&to](proto::backup_page& page) { return add_to_plan(page, to); });
}

evidence::evidence(restore_plan backup, const restore_point& wanted)
    : point(wanted),
      later(std::move(backup)),
      end(wanted.before_position.value_or(later.source.position)),
      end_ms(wanted.time_ms) {}

const stream_evidence& evidence::of(std::uint64_t id) const {
  static constexpr stream_evidence k_nothing;
  const auto found = streams.find(id);
  return found == streams.end() ? k_nothing : found->second;
}

const proto::saved_stream* evidence::survivor(std::uint64_t id) const {
  const auto found = later.streams.find(id);
  return found == later.streams.end() ? nullptr : &found->second;
}

std::uint64_t evidence::decided_from(std::uint64_t id) const {
  const proto::saved_stream* const row = survivor(id);
  if (row == nullptr) return UINT64_MAX;
  return later.compact_to.contains(id) ? row->bounds.lowest.value() : 0;
}

status evidence::collect(target& from, const manifest& before, pacer& pace) {
  if (auto loaded = load_streams(from, before, earlier); !loaded) return loaded;
  name_set removed;  // they never had a record, and other streams have their ids now
  if (proto::precedes_replace(later.breaks, before.position)) {
    std::erase_if(earlier.streams, [&removed](const auto& row) {
      return proto::is_removed_by_replace(row.second.name) &&
             removed.insert(row.second.name).second;
    });
    earlier.kafka.keep([this](std::uint64_t id) { return earlier.streams.contains(id); });
  }
  for (const auto& [id, s] : earlier.streams) {
    stream_evidence& one = streams[id];
    one.is_listed_earlier = true;
    one.trail = {s.bounds.lowest.value(), s.bounds.next.value(), s.bounds.lowest.value()};
  }
  auto steps = undo_steps(later, point, before.position);
  if (!steps) return steps.error();
  undone = *std::move(steps);
  splits.emplace(later, earlier, undone);
  log_ms_ = reached_ms = before.log_ms;
  reached = before.position;
  std::vector<parcel>& parcels = later.source.records;
  std::erase_if(parcels, [&](const parcel& p) { return p.end <= before.position; });
  status read = read_parcels(from, later.source, parcels, [&](proto::backup_page& page) {
    for (const proto::saved_run& r : page.runs) {
      if (r.position < before.position) continue;
      follow(r);
      splits->pass(r, precedes_point(r));
    }
    lost.push_back(lost_events::of(page, !later.source.prefix.empty()));
    return pace.pass(page);
  });
  if (!read) return read;
  if (proto::precedes_replace(later.breaks, reached)) later.caveats.maybe_empty.merge(removed);
  is_cleaned = later.source.cleaned_to > before.position;
  for (const lost_events& some : lost) {
    if (is_cleaned && some.reach(before.position, before.log_ms))
      lost_until_ms = std::max(lost_until_ms, some.time_ms);
  }
  recall_deleted();
  doubt_last_gaps();
  return {};
}

// A position may be inside the write of a gap's last run, and a time never is.
void evidence::doubt_last_gaps() {
  if (!point.before_position) return;
  const proto::saved_run& r = last_begun_;
  // It may be a part of an append to several streams, which all have one time.
  for (auto& [id, one] : streams) {
    if (one.last_gap_ms >= reached_ms && (r.position != end || one.last_gap_ms == r.time_ms))
      one.unsure_count = 1;
  }
  // A gap shows only where its last run began. Of 5 offsets at position 40, 3 may be at 42 or
  // later.
  if (r.is_gap() && r.position < end && r.count > end - r.position)
    streams[r.stream].unsure_count = r.count - (end - r.position);
}

// A gap may be out of order, so `end` may not have come down to the point's time yet.
bool evidence::precedes_point(const proto::saved_run& r) const {
  return r.position < end && r.time_ms <= point.time_ms.value_or(INT64_MAX);
}

void evidence::follow(proto::saved_run r) {
  stream_evidence& one = streams[r.stream];
  one.has_gaps |= r.is_gap() || (r.sparse && proto::spread_of(r).count < r.count);
  if (r.position <= end &&
      std::pair(r.position, r.is_gap()) >= std::pair(last_begun_.position, last_begun_.is_gap()))
    last_begun_ = r;
  if (r.is_gap()) return follow_gap(r);
  if (point.time_ms && r.time_ms > *point.time_ms) end = std::min(end, r.position);
  // Only a restore adds runs with old times. Only the runs around them show when it ran.
  const bool is_restored = r.time_ms < log_ms_;
  log_ms_ = std::max(log_ms_, r.time_ms);
  const auto event = event_of(r);
  if (event && r.stream == 0) {  // cluster version 1 stored no id
    if (r.position < end || !event->is<proto::op::trim>()) without_id.emplace(event->stream);
    return;
  }
  if (event && !event->is<proto::op::trim>()) {
    one.is_deleted = true;
    if (r.position < end) {
      merged.erase(std::string(event->stream));
      if (event->only_if == proto::k_merge_event_mark) merged.emplace(event->stream);
    }
  }
  if (r.position < end) return follow_before(std::move(r), is_restored);
  one.is_restored_later |= is_restored;
  if (!end_ms) end_ms = log_ms_ - 1;
  if (r.count > 0 && !one.continues_at) one.continues_at = r.offset;
  // A stream that was created and deleted between two backups is listed in neither.
  if (!event || survivor(r.stream) != nullptr) return;
  if (const auto [row, added] = earlier.streams.try_emplace(r.stream); added) {
    one.is_unlisted = true;
    row->second.id = r.stream;
    row->second.name = event->stream;
    row->second.created_ms = one.first_ms.value_or(INT64_MAX);
  }
}

// A gap may be out of order, so it says nothing about the log's time.
void evidence::follow_gap(const proto::saved_run& r) {
  stream_evidence& one = streams[r.stream];
  if (!precedes_point(r)) {
    if (!one.continues_at) one.continues_at = r.offset;
    later_gaps.add({r.stream, r.offset, r.offset + r.count});
    return;
  }
  one.last_gap_ms = r.time_ms;
  if (!one.first_ms) one.first_ms = r.time_ms;
  (one.trail ? *one.trail : one.trail.emplace()).follow(r);
}

void evidence::follow_before(proto::saved_run r, bool is_restored) {
  stream_evidence& one = streams[r.stream];
  if (!is_restored) {
    reached = r.position + 1;
    runs_end = std::max(reached, r.position + r.count);
    reached_ms = log_ms_;
  } else if (point.time_ms) {
    one.restored_at = reached;
  }
  one.has_undecided |= later.has_transactions && r.count > 0 && r.offset < decided_from(r.stream) &&
                       has_kafka_fields(r);
  if (r.count > 0) one.last_gap_ms.reset();
  if (r.count > end - r.position) {
    r.count = end - r.position;
    if (!one.continues_at) one.continues_at = r.offset + r.count;
  }
  if (!one.first_ms) one.first_ms = r.time_ms;
  (one.trail ? *one.trail : one.trail.emplace()).follow(r);
}

// Takes from the journal what the later backup cannot list.
void evidence::recall_deleted() {
  for (const auto& [id, last] : undone.removals) {
    if (survivor(id) != nullptr) continue;
    stream_evidence& one = streams[id];
    if (last.compact_to() != 0 || one.has_gaps || later.compact_to.contains(id))
      later.compact_to[id] = last.compact_to();
    later.purged_offset[id] = last.purged_offset();
    if (!one.continues_at) one.continues_at = last.next_offset();
    one.has_undecided &= last.has_forgotten();
    if (!one.is_unlisted) continue;
    settings_change all;
    std::copy_n(last.settings().begin(),
                std::min<std::ptrdiff_t>(last.settings_size(), std::ssize(all)), all.begin());
    earlier.streams.at(id).settings = changed_by(all, {});
    if (v1::TopicRow row; last.has_topic() && row.ParseFromString(last.topic()))
      later.kafka.topics[id].Swap(&row);
  }
}

}  // namespace cairn::backup
