#include "apps/backup/undo/merged_topic.hpp"

#include "proto/saved_consumers.hpp"
#include "proto/topics.hpp"
#include "storage/base/planted_bug.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>
#include <ranges>

namespace cairn::backup {
namespace {

/// As many as a stream may have.
constexpr std::size_t k_merged_cursors_max = 10'000;

constexpr std::string_view k_lost_tombstones =
    "the current stream has purged tombstones, or has lost records to a trim or retention";
constexpr std::string_view k_passed_stream =
    "another stream had this name in between (to merge both, begin with its deletion)";
constexpr std::string_view k_lost_stream =
    "a stream or an unfinished copy had this name in between, and cannot be brought back";
constexpr std::string_view k_lost_events =
    "the bucket has lost packs, which may hide a stream that had this name in between";
constexpr std::string_view k_unchecked =
    "the nodes check for lost tombstones only from cluster version 19 on (see 'cairn cluster "
    "version')";
constexpr std::string_view k_moved_keys =
    "the number of partitions has changed, and a tombstone counts only in its own partition";

error no_merge(const std::string& name, std::string_view why) {
  return {errc::invalid_argument,
          fmt::format("cannot merge '{}': {}. Nothing was changed; use --as instead", name, why)};
}

/// The rows of one topic's removals.
struct topic_rows {
  std::map<std::uint64_t, std::set<std::uint64_t>> of_stream;  // numbers, by stream id
  std::map<std::uint64_t, std::uint64_t> deletions;            // likewise
  std::uint64_t number = 0;                                    // of the removal; 0: it has ended
  v1::RemovalRow removal;
  std::map<std::uint64_t, std::set<std::uint64_t>> emptied_at;  // offsets, by stream id
  std::map<std::uint64_t, unix_ms> ended_ms;  // of deleted streams that have had records, by id
  std::set<std::uint64_t> undone;  // the ids of those whose records are back under the name
  std::uint64_t log_end = 0;
  bool has_lost_packs = false;
};

result<topic_rows> list_rows(const cluster_access& cluster, const std::string& name,
                             std::uint64_t position) {
  topic_rows found;
  const status listed = cluster.list_removals(name, [&](proto::backup_page& page) -> status {
    const auto saved = proto::attached<v1::SavedRemovals>(page);
    if (!saved) return saved.error();
    found.log_end = saved->room().next_position();
    found.has_lost_packs = saved->has_lost_packs();
    for (const auto& [number, row] : saved->rows()) {
      if (row.streams().empty() || first_partition_of(row.streams(0).name()) != name) continue;
      if (row.position() == position) std::tie(found.number, found.removal) = std::tie(number, row);
      for (const v1::KeptStream& s : row.streams()) {
        found.of_stream[s.id()].insert(number);
        if (s.trimmed_to() == s.next_offset()) found.emptied_at[s.id()].insert(s.next_offset());
        if (row.kind() != v1::RemovalRow::DELETE) continue;
        found.deletions[s.id()] = number;
        if (row.is_undone()) found.undone.insert(s.id());
        if (row.position() > position && s.next_offset() > 0)
          found.ended_ms[s.id()] = row.time_ms();
      }
    }
    return {};
  });
  if (!listed) return listed.error();
  return found;
}

bool keeps_less(const stream_settings& a, const stream_settings& b) {
  const auto is_shorter = [&](std::uint64_t stream_settings::*limit) {
    return a.*limit != 0 && (b.*limit == 0 || a.*limit < b.*limit);
  };
  return a.compact > b.compact ||
         std::ranges::any_of(
             std::array{&stream_settings::retention_ms, &stream_settings::retention_bytes,
                        &stream_settings::retention_records, &stream_settings::expire_ms},
             is_shorter);
}

status check_pair(const std::string& name, const v1::RemovalRow& removal,
                  const proto::saved_stream& old, const proto::saved_stream& holder) {
  if (old.durable.fork.source_id != 0 || holder.durable.fork.source_id != 0)
    return no_merge(name, "it is a fork");
  if (old.id == holder.id) return {};
  if (holder.created_ms < removal.time_ms() || holder.created_ms == old.created_ms)
    return error{errc::already_exists,
                 fmt::format("cannot merge '{}': it is already a copy, made by an undo, a merge "
                             "or a restore. Nothing was changed; use --as instead",
                             name)};
  if (removal.kind() != v1::RemovalRow::DELETE)
    return no_merge(name, "it was deleted later, after that removal");
  if (!iequals(media_type_of(old.durable.content_type), media_type_of(holder.durable.content_type)))
    return no_merge(name, "the old and the new stream have different content types");
  return {};
}

}  // namespace

result<merged_topic> merged_topic::describe(const cluster_access& cluster, const std::string& name,
                                            std::span<const proto::undo_mark> marks) {
  CAIRN_CHECK(!marks.empty() && marks[0].source != 0, "'{}' has no first partition", name);
  merged_topic topic(cluster);
  topic.name_ = name;
  const auto knows_purges = tells_purges(cluster);
  if (!knows_purges) return knows_purges.error();
  restore_plan& plan = topic.plan_;
  plan.knows_purges = *knows_purges;
  if (auto read = topic.read_sides(marks); !read) return read.error();
  for (std::uint32_t i = 0; i < marks.size(); ++i)
    topic.add_partition(i, marks[i]);
  topic.add_groups();
  topic.check_key_order(marks);
  if (!plan.knows_purges && topic.warnings_.revives_keys.empty() && topic.needs_tombstones())
    topic.warnings_.revives_keys = k_unchecked;
  std::array sides{std::pair(&topic.holders_, marks[0].holder.value_or(0)),
                   std::pair(&topic.old_, marks[0].source)};
  if (topic.is_trim_) std::ranges::reverse(sides);
  for (const auto& [of, id] : sides) {  // the last settings count
    if (const auto row = of->kafka.topics.find(id); row != of->kafka.topics.end())
      (plan.kafka.topics[marks[0].source] = row->second).clear_spared();
    plan.has_transactions |= of->has_transactions;
  }
  name_set strays;
  plan.topics = join_partitions(plan.streams, plan.kafka, strays);
  if (marks.size() > 1 && !plan.streams.at(marks[0].source).durable.content_type.empty())
    return no_merge(name, "a stream with a content type cannot have partitions");
  return topic;
}

status merged_topic::read_sides(std::span<const proto::undo_mark> marks) {
  auto rows = list_rows(*cluster_, name_, marks[0].position);
  if (!rows) return rows.error();
  if (rows->number == 0)
    return error{errc::not_found,
                 fmt::format("cannot merge '{}': the removed records are no longer kept", name_)};
  is_trim_ = rows->removal.kind() == v1::RemovalRow::TRIM;
  lacks_old_cursors_ = rows->removal.lacks_cursors();
  history_ = {.name = name_,
              .position = marks[0].position,
              .time_ms = rows->removal.time_ms(),
              .holder = marks[0].holder.value_or(0),
              .end = rows->log_end,
              .has_lost_packs = rows->has_lost_packs};
  history_.kept.insert_range(std::views::keys(rows->deletions));
  std::vector<removed_place> sources;
  std::vector<removed_place> holders;
  for (const proto::undo_mark& mark : marks) {
    const std::set<std::uint64_t>& own = rows->of_stream[mark.source];
    const auto first = own.lower_bound(rows->number);
    if (mark.source != 0)
      sources.push_back({rows->number, mark.source, first == own.end() ? 0 : *first});
    // Any removal will do to name a holder that still exists.
    if (const std::uint64_t holder = mark.holder.value_or(0); holder != 0) {
      const std::uint64_t deletion = rows->deletions[holder];
      holders.push_back({deletion != 0 ? deletion : rows->number, holder, deletion});
      rows->ended_ms.erase(holder);
    }
  }
  for (const auto& [to, places] : {std::pair(&old_, &sources), {&holders_, &holders}}) {
    if (auto read = describe_places(*cluster_, *places, true, *to); !read) return read;
    for (const removed_place& place : *places) {
      if (!to->streams.contains(place.stream) || !to->places.contains(place.stream))
        return error{errc::corruption, "the response lacks a stream; try another node"};
      to->numbers[place.stream] = place.removal;
    }
  }
  for (const auto& [id, s] : old_.streams) {
    for (const cursor_info& cursor : s.cursors)
      old_cursors_.insert(cursor.name);
  }
  if (holders.empty()) return error{errc::corruption, "the mark of a merge names no stream"};
  const proto::saved_stream& holder = holders_.streams.at(holders[0].stream);
  // A holder that is a copy has the creation time, and the records, of the stream that it replaced.
  // That merge may have passed over another stream, which only cluster version 19 shows.
  passes_stream_ = std::ranges::any_of(rows->ended_ms, [&](const auto& one) {
    return one.second <= holder.created_ms ||
           (plan_.knows_purges && !rows->undone.contains(one.first));
  });
  emptied_at_ = std::move(rows->emptied_at);
  return check_pair(name_, rows->removal, old_.streams.at(sources[0].stream), holder);
}

void merged_topic::add_partition(std::uint32_t number, const proto::undo_mark& mark) {
  const std::uint64_t holder_id = mark.holder.value_or(0);
  const std::uint64_t id = mark.source != 0 ? mark.source : holder_id;
  const kept_streams& first = mark.source != 0 ? old_ : holders_;
  proto::saved_stream& s = plan_.streams[id] = first.streams.at(id);
  s.name = partition_stream(name_, number);
  if (const std::uint64_t end = std::max(old_.compact_to[id], holders_.compact_to[holder_id]))
    plan_.compact_to[id] = end;  // tells that it was compacted, even if the setting is gone
  add_places(first.streams.at(id), first, {id});
  for (const auto& [name, offset] : cursors_[id]) {
    if (mark.source != 0 && offset < s.bounds.next.value()) warnings_.rewound.insert(name);
  }
  if (holder_id != 0) {
    const proto::saved_stream& holder = holders_.streams.at(holder_id);
    sequel& next = sequels_[holder_id] = {id};
    if (holder_id != id) {
      // Members may name different starts in a gap, and a resumed merge must get the same offsets.
      const bool has_gaps = holders_.places.at(holder_id).may_have_gaps();
      next.first = has_gaps ? 0 : holder.bounds.lowest.value();
      next.at = s.bounds.next.value();
      s.bounds.next = record_offset(next.moved(holder.bounds.next.value()));
      s.bytes += holder.bytes;
    }
    if (mark.source != 0 && holder_id != id) {
      for (const cursor_info& cursor : holder.cursors) {
        if (may_have_read_old(cursor.name))
          cursors_[id].emplace(cursor.name, s.bounds.lowest.value());
      }
      note_cursors(holder_id, holder.cursors);
    }
    if (mark.source != 0) add_places(holder, holders_, next);
    if (is_trim_) s.settings = holder.settings;  // a later change of them was no mistake
    warnings_.keeps_less |= keeps_less(s.settings, holder.settings);
    if (may_lack_tombstones(s, holder)) warnings_.revives_keys = k_lost_tombstones;
    // Another stream with a purge is refused, but below cluster version 19 only by the client.
    if (const std::uint64_t purged = holder.purged_offset.value(); purged != 0)
      s.purged_offset = std::max(s.purged_offset, record_offset(next.moved(purged)));
    s.durable = holder.durable;
    s.last_seq = std::max(s.last_seq, holder.last_seq);
    s.last_append_ms = std::max(s.last_append_ms, holder.last_append_ms);
    held_[id] = holder.bytes;
  }
  s.cursors.clear();
  for (const auto& [name, offset] : cursors_[id]) {
    plan_.caveats.has_inexact_cursors |= s.cursors.size() == k_merged_cursors_max;
    if (s.cursors.size() < k_merged_cursors_max) s.cursors.push_back({name, record_offset(offset)});
  }
  auto& ranges = *plan_.places[id].mutable_ranges();
  std::stable_sort(ranges.begin(), ranges.end(), [](const auto& a, const auto& b) {
    return a.subscription() < b.subscription();
  });
  ids_.push_back(id);
  plan_.marks[id] = mark;
  plan_.source.live_bytes += s.bytes;
}

bool merged_topic::may_lack_tombstones(const proto::saved_stream& merged,
                                       const proto::saved_stream& holder) {
  // Once the merge has deleted the holder, its mark no longer shows earlier purges.
  const std::uint64_t purged_end =
      std::max(holders_.purged_offset[holder.id], holder.purged_offset.value());
  if (holder.id == merged.id)
    return purges_across(emptied_at_[holder.id], merged.bounds, purged_end);
  const bool is_compacted = merged.settings.compact != 0 || holder.settings.compact != 0;
  return purged_end != 0 || (is_compacted && holder.bounds.lowest.value() != 0);
}

bool merged_topic::has_compaction() const {
  const auto has_setting = [](const auto& s) { return s.second.settings.compact != 0; };
  return std::ranges::any_of(old_.streams, has_setting) ||
         std::ranges::any_of(holders_.streams, has_setting);
}

// True if the loss of a tombstone, even after the last check, would bring back an old value.
bool merged_topic::needs_tombstones() {
  return has_compaction() && std::ranges::any_of(old_.streams, [this](const auto& one) {
           const auto& [id, s] = one;
           if (!holders_.streams.contains(id)) return s.bounds.lowest != s.bounds.next;
           // Compaction removes a value before its tombstone, except across a trim of all records.
           return purges_across(emptied_at_[id], {s.bounds.lowest, record_offset(UINT64_MAX)},
                                UINT64_MAX);
         });
}

// In a compacted topic, each later record of a key must follow its old ones, in their partition.
void merged_topic::check_key_order(std::span<const proto::undo_mark> marks) {
  if (marks[0].holder == marks[0].source || !has_compaction()) return;
  const auto is_used = [](const auto& s) { return s.second.bounds.next.value() != 0; };
  if (std::ranges::none_of(old_.streams, is_used)) return;
  // Another stream had the name only if it took an id between those of the two topics.
  needs_history_ = history_.holder > marks[0].source + old_.streams.size();
  if (passes_stream_) warnings_.revives_keys = k_passed_stream;
  const unix_ms created_ms = holders_.streams.begin()->second.created_ms;
  const bool has_grown = std::ranges::any_of(
      holders_.streams, [&](const auto& s) { return s.second.created_ms != created_ms; });
  if ((has_grown || old_.streams.size() != holders_.streams.size()) &&
      std::ranges::any_of(holders_.streams, is_used))
    warnings_.revives_keys = k_moved_keys;
}

status merged_topic::check_history() {
  if (!needs_history_ || !warnings_.revives_keys.empty()) return {};
  const auto found = history_.search(*cluster_);
  if (!found) return found.error();
  if (*found == name_history::finding::lost_stream) warnings_.revives_keys = k_lost_stream;
  if (*found == name_history::finding::lost_events) warnings_.revives_keys = k_lost_events;
  return {};
}

// Such a cursor goes to the end of the old records at the latest, which is the holder's start.
void merged_topic::note_cursors(std::uint64_t holder_id, std::span<const cursor_info> cursors) {
  const auto next = sequels_.find(holder_id);
  if (next == sequels_.end() || next->second.stream == holder_id) return;
  for (const cursor_info& cursor : cursors) {
    if (may_have_read_old(cursor.name) && cursor.offset.value() > next->second.first)
      warnings_.rewound.insert(cursor.name);
  }
}

// A cursor takes its lowest place: a later one may follow a jump over records that were gone.
void merged_topic::add_places(const proto::saved_stream& from, const kept_streams& of,
                              const sequel& to) {
  const auto lower = [&](const std::string& name, std::uint64_t offset) {
    offset = to.moved(std::min(offset, from.bounds.next.value()));
    std::uint64_t& lowest = cursors_[to.stream].emplace(name, offset).first->second;
    lowest = planted(104) ? offset : std::min(lowest, offset);
  };
  for (const cursor_info& cursor : from.cursors)
    lower(cursor.name, cursor.offset.value());
  // After a trim, the source's places include those of the holder, which is the same stream.
  const bool is_known = plan_.places.contains(to.stream) && from.id == to.stream;
  const v1::SavedPlaces::Stream& given = of.places.at(from.id);
  v1::SavedPlaces::Stream& all = plan_.places[to.stream];
  if (is_known) return;
  for (const v1::KeptPlaces::Cursor& cursor : given.cursors())
    lower(cursor.name(), cursor.offset());
  for (const v1::KeptPlaces::Range& r : given.ranges()) {
    v1::KeptPlaces::Range& moved = *all.add_ranges() = r;
    moved.set_next(to.moved(r.next()));
    moved.set_end(to.moved(r.end()));
  }
  all.mutable_unknown()->MergeFrom(given.unknown());
  all.set_had_open(all.had_open() || given.had_open());
  plan_.caveats.has_inexact_cursors |= given.lacks_cursors() || lacks_old_cursors_;
}

// Without a place in an old partition, such a reader has all of that yet to read.
bool merged_topic::may_have_read_old(const std::string& cursor) const {
  return lacks_old_cursors_ || old_cursors_.contains(cursor);
}

// A committed offset is a cursor, so it has that cursor's place.
void merged_topic::add_groups() {
  std::set<std::pair<std::string, std::uint64_t>> added;
  for (const kept_streams* const of : {&old_, &holders_}) {
    for (const auto& [id, group] : of->kafka.groups) {
      for (v1::SavedKafka::Offset one : group.offsets()) {
        const auto next = sequels_.find(one.stream_id());
        const std::uint64_t stream = next != sequels_.end() ? next->second.stream : one.stream_id();
        if (!plan_.streams.contains(stream)) continue;
        const std::vector<cursor_info>& cursors = plan_.streams.at(stream).cursors;
        const std::string name = proto::cursor_of_group(id);
        const auto cursor = std::ranges::lower_bound(cursors, name, {}, &cursor_info::name);
        if (cursor == cursors.end() || cursor->name != name || !added.emplace(id, stream).second)
          continue;
        one.set_stream_id(stream);
        one.set_offset(cursor->offset.value());
        v1::SavedKafka::Group& merged = plan_.kafka.groups[id];
        merged.set_id(id);
        merged.set_protocol_type(group.protocol_type());
        *merged.add_offsets() = std::move(one);
      }
    }
  }
}

run_source merged_topic::runs(const std::atomic<bool>& stop) const {
  return [this, &stop](const restore_plan&, const page_handler& take) {
    return read_runs(stop, take);
  };
}

status merged_topic::read_runs(const std::atomic<bool>& stop, const page_handler& take) const {
  pacer unlimited{stop};  // the caller counts and limits them
  const auto pass_on = [&](proto::saved_run r) {
    proto::backup_page page;
    page.runs.push_back(std::move(r));
    return take(page);
  };
  if (auto done = read_planned(runs_in(*cluster_, old_), old_, unlimited, pass_on); !done)
    return done;

  kept_streams later = holders_;
  std::erase_if(later.streams, [this](const auto& s) { return old_.streams.contains(s.first); });
  for (const auto& [id, holder] : later.streams) {
    const sequel& next = sequels_.at(id);
    const std::uint64_t gone = holder.bounds.lowest.value() - next.first;
    if (next.stream == id || gone == 0) continue;
    const status sent = pass_on({.stream = next.stream,
                                 .offset = next.at,
                                 .count = gone,
                                 .time_ms = holder.created_ms,
                                 .bytes = {},
                                 .sparse = true});
    if (!sent) return sent;
  }
  return read_planned(runs_in(*cluster_, later), later, unlimited, [&](proto::saved_run& r) {
    const sequel& next = sequels_.at(r.stream);
    r.stream = next.stream;
    r.offset = next.moved(r.offset);
    return pass_on(std::move(r));
  });
}

}  // namespace cairn::backup
