#include "apps/backup/plan/verdict.hpp"

#include "storage/base/topic.hpp"

namespace cairn::backup {
namespace {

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
constexpr std::string_view k_undated =
    "an earlier restore may have run before or after that time (--before-position is exact)";
constexpr std::string_view k_half_copied =
    "a restore, an undo or a merge had copied only a part of these streams at that point";
constexpr std::string_view k_trim_lost =
    "records may have been trimmed before that point, but the backups do not show when";

/// What must be proved of a stream, so that the offsets [first, next) are what it had at the point.
struct proofs {
  const evidence& known;
  const proto::saved_stream& row;
  const unix_ms created_ms;
  const std::uint64_t id = row.id;
  const stream_evidence& seen = known.of(id);
  const stream_trail has = seen.trail.value_or(stream_trail{});
  const proto::saved_stream* const survivor = known.survivor(id);
  const std::uint64_t first = std::max(has.from, has.trimmed_to);
  const std::uint64_t next = std::max(has.to, has.trimmed_to);

  /// At the later backup, the stream had lost none of these offsets to a trim or to retention.
  [[nodiscard]] bool is_untrimmed() const {
    return survivor != nullptr && survivor->bounds.lowest.value() <= first;
  }

  /// The journal shows that no round of compaction has passed over records before the deletion.
  [[nodiscard]] bool was_deleted_whole() const {
    const auto last = known.undone.removals.find(id);
    return survivor == nullptr && last != known.undone.removals.end() &&
           !last->second.has_forgotten();
  }

  [[nodiscard]] bool were_records_copied() const {
    return !seen.is_unlisted || known.later.source.prefix.empty();
  }

  [[nodiscard]] bool survives_compaction() const {
    const auto mark = known.later.compact_to.find(id);
    if (mark == known.later.compact_to.end()) return !seen.has_gaps;
    const std::uint64_t sure_next =
        std::max(has.to - std::min(has.to, seen.unsure_count), has.trimmed_to);
    return has_latest_values(known.undone.open, id, has.trimmed_to, sure_next, mark->second);
  }

  /// No value has a tombstone that neither backup has as committed.
  [[nodiscard]] bool has_tombstones() const {
    const auto purged = known.later.purged_offset.find(id);
    if (purged == known.later.purged_offset.end()) return true;
    // An unfinished copy is left out. It inherits its source's purge when it is finished.
    if (!mark_of(row).empty()) return true;
    // Compaction removes a value before its tombstone is purged, but it passes over trimmed and
    // expired values. The later backup may have those.
    if (!seen.is_listed_earlier || row.bounds.lowest == row.bounds.next)
      return std::min(purged->second, next) <= first || is_untrimmed() || was_deleted_whole();
    return purged->second <= row.bounds.next.value() &&
           !known.earlier.open.first_in({id, 0, purged->second, 0, 0, {}});
  }

  [[nodiscard]] bool knows_aborts() const {
    const std::uint64_t end = std::min(next, known.decided_from(id));
    return known.undone.has_all_aborts || first >= end ||
           (!seen.has_undecided &&
            !known.earlier.open.first_in({id, first, end - first, 0, 0, {}}));
  }

  /// If the first record after the point follows on, none before it is missing at the end.
  [[nodiscard]] bool has_end() const {
    if (seen.continues_at)
      return seen.continues_at == next || (seen.has_gaps && seen.continues_at < next);
    return survivor != nullptr ? survivor->bounds.next.value() <= next : !known.is_cleaned;
  }

  [[nodiscard]] bool has_start() const { return !known.is_cleaned || has.from <= has.trimmed_to; }

  [[nodiscard]] bool knows_trims() const {
    return created_ms > known.lost_until_ms || is_untrimmed();
  }
};

/// Each proof, with the reason for a doubt without it.
constexpr std::array<std::pair<bool (proofs::*)() const, std::string_view>, 7> k_proofs{{
    {&proofs::were_records_copied, k_unlisted},
    {&proofs::survives_compaction, k_compacted},
    {&proofs::has_tombstones, k_purged},
    {&proofs::knows_aborts, k_undecided},
    {&proofs::has_end, k_cleaned},
    {&proofs::has_start, k_cleaned},
    {&proofs::knows_trims, k_trim_lost},
}};

/// True if the two are neighbouring partitions, and one command has probably created both. That is
/// a guess for streams that no list has.
bool is_next_partition(const proto::saved_stream& s, bool is_unlisted,
                       const proto::saved_stream& before) {
  const std::string_view topic = first_partition_of(s.name);
  return topic != s.name && s.id == before.id + 1 && topic == first_partition_of(before.name) &&
         (is_unlisted || s.created_ms == before.created_ms);
}

/// True if the point is a time, and the stream is known to be newer. It may still have records with
/// earlier times, because an import from Kafka keeps those.
bool is_created_later(const evidence& known, const proto::saved_stream& s) {
  const stream_evidence& seen = known.of(s.id);
  return known.point.time_ms && s.created_ms > *known.point.time_ms && !seen.is_unlisted &&
         !seen.is_listed_earlier && s.name != k_default_stream;
}

/// True if the stream has had no record, or its first one follows the point. A gap cannot show
/// that: if compaction has replaced the records at the positions 0 and 42, their gap is at 42.
/// @pre the later backup lists the stream.
bool begins_after_point(const evidence& known, std::uint64_t id) {
  const std::optional<std::uint64_t> first = known.of(id).continues_at;
  if (!first) return known.survivor(id)->bounds.next.value() == 0;
  return *first == 0 && !known.later_gaps.first_in({id, 0, 1, 0, 0, {}});
}

/// True if each id that was given out between the backups is that of a listed stream, or of one
/// whose deletion was seen. Where ids jump, this cannot tell.
bool knows_all_ids(const evidence& known) {
  const std::uint64_t before = known.earlier.cluster.last_stream_id;
  const auto& listed = known.later.streams;
  auto count = static_cast<std::uint64_t>(std::distance(listed.upper_bound(before), listed.end()));
  for (auto one = known.streams.upper_bound(before); one != known.streams.end(); ++one)
    count += one->second.is_deleted && !listed.contains(one->first) ? 1 : 0;
  return before + count == known.later.cluster.last_stream_id;
}

}  // namespace

stream_judge::stream_judge(const evidence& known) : known_(known) {
  for (const auto& [id, one] : known.streams) {
    if (one.trail) newest_seen_ = id;
  }
}

// For a position, a stream that was created in the millisecond of the next run counts as older,
// unless its offset 0 is in a later run or gap. See also begins_after_point().
bool stream_judge::was_created(const proto::saved_stream& s) const {
  const unix_ms by_ms = known_.created_by_ms();
  if (known_.point.time_ms || s.created_ms != by_ms + 1) return s.created_ms <= by_ms;
  return known_.of(s.id).continues_at != 0U;
}

// True if a command before the position may have created it in the millisecond of the next run.
bool stream_judge::may_be_older(const proto::saved_stream& s) const {
  return !known_.point.time_ms && s.created_ms - 1 == known_.end_ms &&
         (known_.runs_end < known_.end || known_.reached_ms >= s.created_ms);
}

verdict stream_judge::by_records(const proto::saved_stream& s) {
  CAIRN_CHECK(s.id > last_.id, "stream {} is judged after stream {}", s.id, last_.id);
  const stream_evidence& seen = known_.of(s.id);
  const bool follows_partition = is_next_partition(s, seen.is_unlisted, last_);
  const bool follows_restored = std::exchange(last_is_restored_, false);
  last_.id = s.id;
  last_.name = s.name;
  last_.created_ms = s.created_ms;
  verdict absent{.is = verdict::finding::absent};
  if (!seen.trail && seen.is_restored_later) return absent;
  if (s.id <= newest_seen_ && is_created_later(known_, s)) return absent;

  // Ids also date the streams whose time of creation no list has.
  const bool is_created =
      s.id <= newest_seen_ || (follows_partition ? follows_restored : was_created(s));
  const bool is_name_free = !restored_.contains(s.name);
  const bool existed = seen.trail || (is_created && is_name_free);
  if (known_.survivor(s.id) != nullptr && !existed) {
    is_past_point_ |= !is_created && !may_be_older(s);
    absent.may_be_empty = !is_past_point_ && is_name_free;
    if (!absent.may_be_empty || begins_after_point(known_, s.id)) return absent;
  }
  if (seen.trail ? seen.trail->deleted : !existed && is_past_point_) return absent;

  const proofs stream{known_, s,
                      existed && s.created_ms == INT64_MAX ? known_.reached_ms : s.created_ms};
  verdict found{.is_restored = existed,
                .bounds = {record_offset(stream.first), record_offset(stream.next)},
                .created_ms = stream.created_ms};
  if (existed) restored_.insert(s.name);
  last_is_restored_ = existed;
  for (const auto& [holds, reason] : k_proofs) {
    if (!std::invoke(holds, stream)) found.reasons.push_back(reason);
  }
  if (!found.reasons.empty()) return found;
  found.is = existed ? verdict::finding::exact : verdict::finding::absent;
  found.may_be_empty = !existed && is_name_free;
  return found;
}

verdict stream_judge::judge(const proto::saved_stream& s) {
  verdict found = by_records(s);
  if (found.is == verdict::finding::absent && is_created_later(known_, s)) return found;
  if (found.is != verdict::finding::doubtful && known_.of(s.id).restored_at == known_.reached) {
    found.is = verdict::finding::doubtful;
    found.reasons = {k_undated};
  }
  // With a mark, it is left out as unfinished.
  if (found.is == verdict::finding::exact && known_.of(s.id).is_restored_later &&
      mark_of(s).empty()) {
    found.is = verdict::finding::doubtful;
    found.reasons = {k_half_copied};
  }
  return found;
}

bool has_latest_values(const range_set& open, std::uint64_t id, std::uint64_t first,
                       std::uint64_t next, std::uint64_t compact_to) {
  const auto first_open = open.first_in({id, first, next - first, 0, 0, {}});
  return compact_to <= (first_open ? first_open->first : next);
}

bool may_lack_streams(const evidence& known) {
  const auto is_after_point = [&known](const lost_events& some) {
    return known.point.time_ms ? some.reach(known.reached, *known.point.time_ms + 1)
                               : some.reach(known.end, known.reached_ms);
  };
  return std::ranges::any_of(known.lost, is_after_point) && !knows_all_ids(known);
}

}  // namespace cairn::backup
