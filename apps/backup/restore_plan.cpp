// Finds the streams and records at a point in time. Starts with the backup before that point, then
// applies the runs of the backup after it.
#include "apps/backup/restore.hpp"
#include "apps/backup/whole_point.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"
#include "storage/base/topic.hpp"

#include <fmt/format.h>

namespace cairn::backup {
namespace {

/// Larger runs are split, so that each fits a restore command.
constexpr std::size_t k_run_bytes_max = proto::k_restore_bytes_max - 1024;

constexpr std::string_view k_cleaned =
    "records may have been removed before a backup could copy them";
constexpr std::string_view k_compacted =
    "compaction may have removed records that were the latest of their key at that point";
constexpr std::string_view k_purged =
    "deleted keys may come back, because tombstones were purged before a backup could copy them";
constexpr std::string_view k_undecided =
    "the backups do not show which transactions were aborted among deleted or trimmed records";
constexpr std::string_view k_unlisted =
    "a backup with --prefix lacks the records of streams that were deleted before it ran";
constexpr std::string_view k_trim_lost =
    "records may have been trimmed before that point, but the backups do not show when";
constexpr std::string_view k_no_id = "a deletion or trim by release 0.1.0 cannot be replayed";
constexpr std::string_view k_undated =
    "an earlier restore may have run before or after that time (--before-position is exact)";
constexpr std::string_view k_split_append =
    "that position may be inside an atomic append (--time never is)";
constexpr std::string_view k_stray =
    "these partitions lack the rest of their topic (to get a deleted topic, use the position at "
    "which its first partition was deleted)";

status load_streams(target& from, const manifest& backup, restore_plan& to) {
  to.source = backup;
  return read_parcels(from, backup, backup.streams,
                      [&to](proto::backup_page& page) { return add_to_plan(page, to); });
}

/// Turns the plan of a backup into that of an earlier point.
class rewinding {
public:
  rewinding(restore_plan& plan, const restore_point& point)
      : plan_(plan),
        point_(point),
        end_(point.before_position.value_or(plan.source.position)),
        end_ms_(point.time_ms) {}

  status run(target& from, const manifest& earlier, pacer& pace) {
    if (auto loaded = load_streams(from, earlier, base_); !loaded) return loaded;
    for (const auto& [id, s] : base_.streams) {
      trails_[id] = {s.bounds.lowest.value(), s.bounds.next.value(), s.bounds.lowest.value()};
      listed_earlier_.insert(id);
    }
    auto undone = undo_steps(plan_, point_, earlier.position);
    if (!undone) return undone.error();
    undone_ = *std::move(undone);
    split_search splits(plan_, base_, undone_);
    plan_.hidden.add(base_.aborted);
    log_ms_ = reached_ms_ = earlier.log_ms;
    reached_ = earlier.position;
    std::vector<parcel>& parcels = plan_.source.records;
    std::erase_if(parcels, [&](const parcel& p) { return p.end <= earlier.position; });
    const status read = read_parcels(from, plan_.source, parcels, [&](proto::backup_page& page) {
      for (const proto::saved_run& r : page.runs) {
        if (r.position < earlier.position) continue;
        follow(r);
        splits.pass(r, r.position < end_);
      }
      lost_.push_back(lost_events::of(page, !plan_.source.prefix.empty()));
      return pace.pass(page);
    });
    if (!read) return read;
    std::erase_if(parcels, [&](const parcel& p) { return p.begin >= end_; });
    parcels.insert(parcels.begin(), earlier.records.begin(), earlier.records.end());
    plan_.source.position = end_;
    if (earlier.number != 0) plan_.cluster.defaults = base_.cluster.defaults;
    const auto is_after_point = [this](const lost_events& some) {
      return point_.time_ms ? some.reach(reached_, *point_.time_ms + 1)
                            : some.reach(end_, reached_ms_);
    };
    plan_.may_lack_streams = std::ranges::any_of(lost_, is_after_point) && !knows_all_ids();
    cleaned_ = plan_.source.cleaned_to > earlier.position;
    for (const lost_events& some : lost_) {
      if (cleaned_ && some.reach(earlier.position, earlier.log_ms))
        lost_until_ms_ = std::max(lost_until_ms_, some.time_ms);
    }
    recall_deleted();
    choose_streams();
    splits.add_doubts(plan_);
    doubt_partial_import(undone_.imported, plan_);
    choose_kafka();
    choose_consumers(earlier.number);
    return {};
  }

private:
  /// True if each id that was given out between the backups is that of a listed stream, or of one
  /// whose deletion was seen. Ids rise. Where they jump, this cannot tell.
  [[nodiscard]] bool knows_all_ids() const {
    const std::uint64_t before = base_.cluster.last_stream_id;
    const std::uint64_t last = plan_.cluster.last_stream_id;
    std::set<std::uint64_t> known(deleted_.upper_bound(before), deleted_.end());
    for (auto row = plan_.streams.upper_bound(before); row != plan_.streams.end(); ++row)
      known.insert(row->first);
    return before + known.size() == last;
  }

  /// The later backup shows the aborts from this offset on. The cluster forgets those of deleted
  /// and trimmed records without storing a gap. `survivor` is the stream's row there, if any.
  [[nodiscard]] std::uint64_t decided_from(const proto::saved_stream* survivor) const {
    if (survivor == nullptr) return UINT64_MAX;
    return plan_.compact_to.contains(survivor->id) ? survivor->bounds.lowest.value() : 0;
  }

  [[nodiscard]] bool is_undecided(std::uint64_t id, std::uint64_t first, std::uint64_t end) const {
    return !undone_.has_all_aborts && first < end &&
           (undecided_.contains(id) || base_.open.first_in({id, first, end - first, 0, 0, {}}));
  }

  // A gap may be out of order, so it says nothing about the log's time.
  void follow_gap(const proto::saved_run& r) {
    if (r.position >= end_ || r.time_ms > point_.time_ms.value_or(INT64_MAX)) {
      continues_at_.try_emplace(r.stream, r.offset);
      later_gaps_.add({r.stream, r.offset, r.offset + r.count});
    } else {
      first_ms_.try_emplace(r.stream, r.time_ms);
      trails_[r.stream].follow(r);
    }
  }

  void follow(proto::saved_run r) {
    if (r.is_gap() || (r.sparse && proto::spread_of(r).count < r.count)) thinned_.insert(r.stream);
    if (r.is_gap()) return follow_gap(r);
    if (point_.time_ms && r.time_ms > *point_.time_ms) end_ = std::min(end_, r.position);
    // Only a restore adds runs with old times. Only the runs around them show when it ran.
    const bool restored = r.time_ms < log_ms_;
    log_ms_ = std::max(log_ms_, r.time_ms);
    const auto event = event_of(r);
    if (event && r.stream == 0) {  // cluster version 1 stored no id
      if (r.position < end_ || !event->is<proto::op::trim>())
        plan_.doubtful[k_no_id].emplace(event->stream);
      return;
    }
    if (event && !event->is<proto::op::trim>()) deleted_.insert(r.stream);
    if (r.position < end_) {
      if (!restored) {
        reached_ = r.position + 1;
        runs_end_ = std::max(reached_, r.position + r.count);
        reached_ms_ = log_ms_;
        undated_.clear();
      }
      const auto row = plan_.streams.find(r.stream);
      const auto* const survivor = row == plan_.streams.end() ? nullptr : &row->second;
      if (plan_.has_transactions && r.count > 0 && r.offset < decided_from(survivor) &&
          has_kafka_fields(r))
        undecided_.insert(r.stream);
      if (restored && point_.time_ms) undated_.insert(r.stream);
      if (r.count > end_ - r.position) {
        r.count = end_ - r.position;
        continues_at_.try_emplace(r.stream, r.offset + r.count);
      }
      first_ms_.try_emplace(r.stream, r.time_ms);
      return trails_[r.stream].follow(r);
    }
    if (restored) restored_later_.insert(r.stream);
    if (!end_ms_) end_ms_ = log_ms_ - 1;
    if (r.count > 0) continues_at_.try_emplace(r.stream, r.offset);
    // A stream that was created and deleted between two backups is listed in neither.
    if (!event || plan_.streams.contains(r.stream)) return;
    if (const auto [row, added] = base_.streams.try_emplace(r.stream); added) {
      row->second.id = r.stream;
      row->second.name = event->stream;
      unlisted_.insert(r.stream);
      row->second.created_ms = first_ms_.try_emplace(r.stream, INT64_MAX).first->second;
    }
  }

  /// True if the earlier backup may have a value whose tombstone neither backup has as committed.
  [[nodiscard]] bool lacks_tombstones(const proto::saved_stream& s) const {
    const auto purged = plan_.purged_offset.find(s.id);
    if (purged == plan_.purged_offset.end() || s.bounds.lowest == s.bounds.next) return false;
    return purged->second > s.bounds.next.value() ||
           base_.open.first_in({s.id, 0, purged->second, 0, 0, {}});
  }

  /// Why the stream may have had other records at the point than `has` shows; empty if it had not.
  /// `survivor` is its row in the later backup, if any.
  [[nodiscard]] std::string_view doubt_about(const proto::saved_stream& s, const stream_trail& has,
                                             const proto::saved_stream* survivor) const {
    if (unlisted_.contains(s.id) && !plan_.source.prefix.empty()) return k_unlisted;
    const std::uint64_t next = std::max(has.to, has.trimmed_to);
    const auto mark = plan_.compact_to.find(s.id);
    const auto open =
        undone_.open.first_in({s.id, has.trimmed_to, next - has.trimmed_to, 0, 0, {}});
    const std::uint64_t stable = open ? open->first : next;
    if (mark != plan_.compact_to.end() ? mark->second > stable : thinned_.contains(s.id))
      return k_compacted;
    if (lacks_tombstones(s)) return k_purged;
    const std::uint64_t first = std::max(has.from, has.trimmed_to);
    if (is_undecided(s.id, first, std::min(next, decided_from(survivor)))) return k_undecided;
    // If the first record after the point follows on, none before it is missing at the end.
    const auto continues = continues_at_.find(s.id);
    const bool ends_right =
        continues != continues_at_.end()
            ? continues->second == next || (thinned_.contains(s.id) && continues->second < next)
        : survivor != nullptr ? survivor->bounds.next.value() <= next
                              : !cleaned_;
    if (!ends_right || (cleaned_ && has.from > has.trimmed_to)) return k_cleaned;
    const bool lowest_stays = survivor != nullptr && survivor->bounds.lowest.value() <= first;
    return s.created_ms <= lost_until_ms_ && !lowest_stays ? k_trim_lost : std::string_view();
  }

  /// For a position, a stream that was created in the millisecond of the next run counts as older,
  /// unless its first record comes later.
  [[nodiscard]] bool was_created(const proto::saved_stream& s) const {
    const unix_ms end_ms = end_ms_.value_or(plan_.source.log_ms);
    if (point_.time_ms || s.created_ms != end_ms + 1) return s.created_ms <= end_ms;
    const auto continues = continues_at_.find(s.id);
    return continues == continues_at_.end() || continues->second > 0;
  }

  /// True if a command before the position may have created it in the millisecond of the next run.
  [[nodiscard]] bool may_be_older(const proto::saved_stream& s) const {
    return !point_.time_ms && s.created_ms - 1 == end_ms_ &&
           (runs_end_ < end_ || reached_ms_ >= s.created_ms);
  }

  /// True if the two are neighbouring partitions, and one command has probably created both. That
  /// is a guess for streams that no list has.
  [[nodiscard]] bool is_twin(const proto::saved_stream& s,
                             const proto::saved_stream& before) const {
    const std::string_view topic = first_partition_of(s.name);
    return topic != s.name && s.id == before.id + 1 && topic == first_partition_of(before.name) &&
           (unlisted_.contains(s.id) || s.created_ms == before.created_ms);
  }

  void choose_streams() {
    const auto later = std::exchange(plan_.streams, {});
    base_.streams.insert(later.begin(), later.end());
    std::map<std::string, std::uint64_t> ids;
    // Ids rise, so they also date the streams whose time of creation no list has.
    std::uint64_t newest_seen = 0;
    for (const auto& [id, trail] : trails_)
      newest_seen = std::max(newest_seen, id);
    bool after_point = false;
    proto::saved_stream before;
    for (auto& [id, s] : base_.streams) {
      const bool has_twin = is_twin(s, before);
      before.id = id;
      before.name = s.name;
      before.created_ms = s.created_ms;
      const bool seen = trails_.contains(id);
      if (!seen && restored_later_.contains(id)) continue;
      if (undated_.contains(id)) plan_.doubtful[k_undated].insert(s.name);
      const stream_trail has = trails_[id];
      const auto row = later.find(id);
      const proto::saved_stream* const survivor = row == later.end() ? nullptr : &row->second;
      const bool created =
          id <= newest_seen || (has_twin ? plan_.streams.contains(id - 1) : was_created(s));
      const bool existed = seen || (created && !ids.contains(s.name));
      if (survivor != nullptr && !created) {
        after_point |= !may_be_older(s);
        if (!after_point && !ids.contains(s.name)) plan_.maybe_empty.insert(s.name);
      }
      if (existed && s.created_ms == INT64_MAX) s.created_ms = reached_ms_;
      if (has.deleted || (!existed && (survivor != nullptr || after_point))) continue;
      const std::string_view doubt = doubt_about(s, has, survivor);
      if (!doubt.empty()) plan_.doubtful[doubt].insert(s.name);
      if (!existed) {
        if (doubt.empty() && !ids.contains(s.name)) plan_.maybe_empty.insert(s.name);
        continue;
      }
      const std::uint64_t next = std::max(has.to, has.trimmed_to);
      if (next < s.bounds.next.value()) {
        s.durable.closed = false;
        s.last_seq.clear();
        s.last_append_ms = 0;
      }
      s.last_append_ms = std::max(s.last_append_ms, has.last_ms);
      s.bounds = {record_offset(std::max(has.from, has.trimmed_to)), record_offset(next)};
      choose_cursors(s, survivor);
      plan_.streams.erase(std::exchange(ids[s.name], id));  // deleted, but the event was cleaned
      plan_.streams.emplace(id, std::move(s));
    }
  }

  /// True if the stream gets its cursors from the earlier backup, and not by the journal.
  [[nodiscard]] bool keeps_cursors(std::uint64_t id) const {
    return !undone_.is_known && listed_earlier_.contains(id);
  }

  void choose_cursors(proto::saved_stream& s, const proto::saved_stream* survivor) {
    const bool had_some = !s.cursors.empty() || (survivor != nullptr && !survivor->cursors.empty());
    // No list shows the cursors that a deleted stream got after the earlier backup.
    plan_.has_inexact_cursors |= undone_.is_known ? had_some && restored_later_.contains(s.id)
                                                  : had_some || survivor == nullptr;
    if (keeps_cursors(s.id) || !mark_of(s).empty()) return cursor_places().apply(s);
    const auto earlier = listed_earlier_.contains(s.id) ? s.cursors : std::vector<cursor_info>();
    s.cursors = survivor != nullptr ? survivor->cursors : std::vector<cursor_info>();
    undone_.cursors.apply(s);
    plan_.has_inexact_cursors |= rewind_redrives(earlier, s);
  }

  /// Like settings, topics come from the earlier backup if that has the stream.
  void choose_kafka() {
    auto topics = std::exchange(base_.kafka.topics, {});
    for (auto& [id, row] : std::exchange(plan_.kafka.topics, {})) {
      if (!listed_earlier_.contains(id)) topics[id].Swap(&row);
    }
    const auto is_undone = [this](std::uint64_t id) {
      return plan_.streams.contains(id) && !keeps_cursors(id);
    };
    undone_.cursors.apply(plan_.kafka, is_undone);
    plan_.kafka.keep(is_undone);
    for (auto& [id, group] : plan_.kafka.groups) {
      if (const auto earlier = base_.kafka.groups.find(id); earlier != base_.kafka.groups.end())
        group.set_protocol_type(earlier->second.protocol_type());
      for (v1::SavedKafka::Offset& one : *group.mutable_offsets()) {
        // A gap that goes on after the point is left out, and a group may be inside it.
        const std::uint64_t end = plan_.streams[one.stream_id()].bounds.next.value();
        if (!undone_.is_known || restored_later_.contains(one.stream_id()) ||
            later_gaps_.first_in({one.stream_id(), end, 1, 0, 0, {}}))
          one.set_offset(std::min(one.offset(), end));
      }
    }
    if (!undone_.is_known) plan_.kafka.add(std::move(base_.kafka));
    plan_.kafka.topics = std::move(topics);
  }

  /// Takes from the journal what the later backup cannot list.
  void recall_deleted() {
    for (const auto& [id, last] : undone_.removals) {
      if (plan_.streams.contains(id)) continue;
      if (last.compact_to() != 0 || thinned_.contains(id) || plan_.compact_to.contains(id))
        plan_.compact_to[id] = last.compact_to();
      plan_.purged_offset[id] = last.purged_offset();
      continues_at_.try_emplace(id, last.next_offset());
      if (!last.has_forgotten()) undecided_.erase(id);
      if (!unlisted_.contains(id)) continue;
      settings_change all;
      std::copy_n(last.settings().begin(),
                  std::min<std::ptrdiff_t>(last.settings_size(), std::ssize(all)), all.begin());
      base_.streams.at(id).settings = changed_by(all, {});
      if (v1::TopicRow row; last.has_topic() && row.ParseFromString(last.topic()))
        plan_.kafka.topics[id].Swap(&row);
    }
  }

  /// No backup shows what was acknowledged between two of them. With the consumers of the earlier
  /// one, those records are delivered again, and none is lost.
  void choose_consumers(std::uint64_t earlier) {
    const saved_consumers later = std::exchange(plan_.consumers, std::move(base_.consumers));
    if (!plan_.consumers.names().empty()) plan_.consumers_from = earlier;
    for (const auto& [name, row] : later.subscriptions) {
      if (row.created_ms() <= end_ms_.value_or(plan_.source.log_ms) + (point_.time_ms ? 0 : 1) &&
          plan_.consumers.subscriptions.emplace(name, row).second)
        plan_.unplaced.subscriptions.insert(name);
    }
    for (const auto& [name, row] : later.cursors) {
      if (plan_.consumers.cursors.emplace(name, row).second) plan_.unplaced.cursors.insert(name);
    }
  }

  restore_plan& plan_;
  const restore_point& point_;
  std::uint64_t end_;
  std::optional<unix_ms> end_ms_;  // empty streams that were created later are left out
  restore_plan base_;
  std::set<std::uint64_t> listed_earlier_;
  undone_steps undone_;
  range_set later_gaps_;  // they end after the point
  stream_trails trails_;
  std::unordered_map<std::uint64_t, unix_ms> first_ms_;
  unix_ms log_ms_ = 0;               // the highest so far
  std::set<std::uint64_t> undated_;  // restored after the last ordinary run before the point
  std::set<std::uint64_t> restored_later_;
  // The point is not before this position and time: those of the last run before it.
  std::uint64_t reached_ = 0;
  unix_ms reached_ms_ = 0;
  std::uint64_t runs_end_ = 0;                                     // of that run
  std::unordered_map<std::uint64_t, std::uint64_t> continues_at_;  // first offset after the point
  std::set<std::uint64_t> deleted_;                                // between the backups
  std::set<std::uint64_t> unlisted_;                               // in neither backup's list
  std::set<std::uint64_t> thinned_;                                // with gaps between the backups
  std::set<std::uint64_t> undecided_;  // with Kafka's records below decided_from()
  std::vector<lost_events> lost_;
  bool cleaned_ = false;        // dead records may be missing between the backups
  unix_ms lost_until_ms_ = -1;  // and so may events up to this time
};

bool ends_after(const manifest& backup, const restore_point& point) {
  return backup.position > point.before_position.value_or(UINT64_MAX) ||
         backup.log_ms > point.time_ms.value_or(INT64_MAX);
}

status plan_between(target& from, const manifest& earlier, const manifest& later,
                    restore_point point, restore_plan& plan, pacer& pace) {
  const auto is_earlier = [&] {
    return later.number == 0 || (earlier.number != 0 && point.before_position == earlier.position);
  };
  if (auto loaded = is_earlier() ? status() : load_streams(from, later, plan); !loaded)
    return loaded;
  result<append_start> start = append_start{};
  if (point.before_position && !is_earlier()) {
    start = find_append_start(from, plan, *point.before_position);
    if (!start) return start.error();
    point.before_position = std::max(start->position, earlier.position);
  }
  if (is_earlier()) {
    plan = restore_plan();
    const status loaded = load_streams(from, earlier, plan);
    return loaded ? doubt_old_offsets(from, plan) : loaded;
  }
  const status made = rewinding(plan, point).run(from, earlier, pace);
  for (const std::uint64_t id : start->unsure_streams) {
    if (const auto s = plan.streams.find(id); s != plan.streams.end())
      plan.doubtful[k_split_append].insert(s->second.name);
  }
  return made ? doubt_old_offsets(from, plan) : made;  // the later list may begin before the point
}

/// Takes as much from the front of the run as can be one run of a restore command.
proto::saved_run take_part(proto::saved_run& r, const range_set& hidden) {
  if (const auto range = r.is_gap() ? std::nullopt : hidden.first_in(r);
      range && range->first == r.offset) {
    proto::saved_run gap = split_off(r, range->end - r.offset);
    gap.bytes = {};
    gap.sparse = true;
    return gap;
  }
  // A skip takes positions, and a command may have no more of those than bytes.
  if (r.is_gap() ||
      (r.count <= r.bytes.size() && r.bytes.size() <= k_run_bytes_max && !hidden.first_in(r)))
    return split_off(r, r.count);
  proto::batch_reader reader(r.bytes.span());
  byte_span record;
  return split_off(r, reader.next(record)
                          ? std::clamp<std::uint64_t>(reader.position() - 1, 1, r.count)
                          : r.count);
}

/// Leaves out the rest of the topics that have unfinished partitions, and joins the others.
void choose_topics(restore_plan& plan) {
  name_set unfinished;
  for (const std::string& name : plan.unfinished)
    unfinished.emplace(first_partition_of(name));
  std::erase_if(plan.streams, [&](const auto& row) {
    const std::string& name = row.second.name;
    return !unfinished.empty() && unfinished.contains(std::string(first_partition_of(name))) &&
           plan.unfinished.insert(name).second;
  });
  plan.kafka.keep([&plan](std::uint64_t id) { return plan.streams.contains(id); });
  name_set strays;
  plan.topics = join_partitions(plan.streams, plan.kafka, strays);
  if (!strays.empty()) plan.doubtful[k_stray] = std::move(strays);
}

}  // namespace

kafka_names restore_plan::topics_and_groups() const {
  return kafka.names([this](std::uint64_t id) {
    const auto found = streams.find(id);
    return found == streams.end() ? std::string() : found->second.name;
  });
}

std::string_view mark_of(const proto::saved_stream& s) {
  for (const cursor_info& cursor : s.cursors) {
    if (cursor.name.starts_with(proto::k_restore_mark)) return cursor.name;
  }
  return {};
}

status add_to_plan(proto::backup_page& page, restore_plan& to) {
  if (!page.streams.empty()) to.listed_from = std::min(to.listed_from, page.begin);
  for (proto::saved_stream& s : page.streams)
    to.streams.emplace(s.id, std::move(s));
  std::ranges::move(page.defaults, std::back_inserter(to.cluster.defaults));
  to.cluster.streams_max = page.streams_max;
  to.cluster.last_stream_id = page.last_stream_id;
  to.has_transactions |= page.has_transactions;
  to.open.add(page.open);
  to.hidden.add(page.open);
  to.hidden.add(page.aborted);
  to.aborted.insert(to.aborted.end(), page.aborted.begin(), page.aborted.end());
  for (const proto::compaction_mark& mark : page.marks) {
    to.compact_to[mark.stream] = std::max(to.compact_to[mark.stream], mark.compact_to);
    to.purged_offset[mark.stream] = std::max(to.purged_offset[mark.stream], mark.purged_offset);
  }
  to.unsaved_consumers = consumer_count(page);
  if (page.runs.empty()) return status();
  auto journal = proto::attached<v1::SavedJournal>(page);
  if (!journal) return journal.error();
  if (journal->has_head()) to.journal = *std::move(journal);
  const auto taken = to.consumers.take(page);
  return taken ? to.kafka.take(page) : taken.error();
}

result<restore_plan> plan_restore(target& from, const restore_point& point,
                                  const std::string& prefix, pacer& pace) {
  auto numbers = point.backup ? std::vector{*point.backup} : backup_numbers(from);
  if (!numbers) return numbers.error();
  if (numbers->empty())
    return error{errc::not_found,
                 "the target has no complete backup; for a --history-target, use --history"};
  manifest earlier;
  manifest later;
  for (; !numbers->empty() && earlier.number == 0; numbers->pop_back()) {
    const auto found = read_manifest(from, numbers->back());
    if (!found) return found.error();
    (ends_after(*found, point) ? later : earlier) = *found;
  }
  if (later.number == 0 && (point.before_position > earlier.position ||
                            point.time_ms > std::max(earlier.log_ms, earlier.taken_ms)))
    return error{errc::not_found,
                 fmt::format("that point is after the newest backup ({}, position {}); take a "
                             "new backup, or omit --time and --before-position",
                             utc_text(earlier.taken_ms), earlier.position)};
  if (point.time_ms && later.is_ahead() && *point.time_ms <= wall_clock_ms())
    return error{
        errc::invalid_argument,
        fmt::format("--time cannot find that point: a clock was wrong, and the log's time was {} "
                    "at {}. Use --before-position or --backup",
                    utc_text(later.log_ms), utc_text(later.taken_ms))};
  restore_plan plan;
  status made = plan_between(from, earlier, later, point, plan, pace);
  if (made) made = limit_plan(plan, prefix);
  if (!made) return made.error();
  return plan;
}

status limit_plan(restore_plan& plan, const std::string& prefix) {
  if (const std::size_t mark = prefix.find(k_partition_mark); mark != std::string::npos)
    return error{errc::invalid_argument,
                 fmt::format("a topic is restored with all its partitions; use --prefix '{}'",
                             prefix.substr(0, mark))};
  const auto is_other = [&](const std::string& name) {
    return !name.starts_with(prefix) || !name.starts_with(plan.source.prefix) ||
           name.starts_with('_');
  };
  for (auto& [reason, names] : plan.doubtful)
    std::erase_if(names, is_other);
  std::erase_if(plan.doubtful, [](const auto& row) { return row.second.empty(); });
  std::erase_if(plan.maybe_empty, is_other);
  std::erase_if(plan.cluster.defaults, [&](const auto& row) { return is_other(row.first); });
  std::erase_if(plan.streams, [&](const auto& row) {
    if (is_other(row.second.name)) return true;
    if (mark_of(row.second).empty()) return false;
    plan.unfinished.insert(row.second.name);
    return true;
  });
  choose_topics(plan);
  return {};
}

run_source runs_in(target& from) {
  return [&from](const restore_plan& plan, const page_handler& take) {
    return plan.read_records ? plan.read_records(take)
                             : read_parcels(from, plan.source, plan.source.records, take);
  };
}

status read_planned(const run_source& from, const restore_plan& plan, pacer& pace,
                    const std::function<status(proto::saved_run&)>& take) {
  std::unordered_map<std::uint64_t, std::pair<std::uint64_t, std::uint64_t>> missing;
  for (const auto& [id, s] : plan.streams)
    missing[id] = {s.bounds.lowest.value(), s.bounds.next.value()};
  const auto take_page = [&](proto::backup_page& page) -> status {
    if (auto passed = pace.pass(page); !passed) return passed;
    for (proto::saved_run& r : page.runs) {
      const auto found = missing.find(r.stream);
      if (found == missing.end()) continue;
      auto& [next, end] = found->second;
      if (r.offset > next || r.offset + r.count <= next) continue;
      if (r.offset < next) split_off(r, next - r.offset);
      for (auto wanted = split_off(r, std::min(r.count, end - next)); wanted.count > 0;) {
        auto part = take_part(wanted, plan.hidden);
        next += part.count;
        if (auto taken = take(part); !taken) return taken;
      }
    }
    return {};
  };
  if (auto read = from(plan, take_page); !read) return read;
  for (const auto& [id, range] : missing) {
    if (range.first != range.second)
      return error{errc::corruption,
                   fmt::format("backup {} lacks offset {} of stream '{}'", plan.source.number,
                               range.first, plan.streams.at(id).name)};
  }
  return {};
}

}  // namespace cairn::backup
