#include "actors/state/upkeep/compaction_table.hpp"

#include "actors/state/upkeep/purge_offsets.hpp"
#include "actors/state/upkeep/round_ids.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

using dirty_slice = v1::CompactionRow::Slice;

/// The state knows the age of records to this fraction of `compact_lag_ms`.
constexpr int k_slices_per_lag = 32;
/// Bounds the time that applying a command takes. The others are first in the next round.
constexpr std::size_t k_round_streams_max = 100'000;
constexpr unix_ms k_never_due = INT64_MAX;

unix_ms later_by(unix_ms time_ms, std::uint64_t span_ms) {
  return time_ms + static_cast<unix_ms>(span_ms);
}

unix_ms bounded_time(unix_ms time_ms) {
  return std::clamp<unix_ms>(time_ms, 0, k_setting_max);
}

/// What deletes records waits for the settled time, so that a wrong clock cannot hurry it.
bool has_age(unix_ms stamp_ms, std::uint64_t age_ms, const expiry_time& now) {
  return age_ms == 0 || later_by(now.settled_at(stamp_ms), age_ms) <= now.settled_ms;
}

/// When the records above `compact_to` are due, in the log's time.
unix_ms dirty_due_ms(const v1::CompactionRow& row, const stream_settings& settings,
                     const proto::dirty_limits& limits) {
  if (row.slices().empty()) return k_never_due;
  const auto ripe_ms = [&](const dirty_slice& slice) {
    return settings.compact_lag_ms == 0 ? 0 : later_by(slice.last_ms(), settings.compact_lag_ms);
  };
  if (row.is_hurried()) return ripe_ms(row.slices(0));
  const unix_ms oldest_ms = row.slices(0).first_ms();
  unix_ms due_ms = k_never_due;
  if (settings.compact_within_ms != 0)
    due_ms = std::max(ripe_ms(row.slices(0)), later_by(oldest_ms, settings.compact_within_ms));
  std::uint64_t bytes = 0;
  for (const dirty_slice& slice : row.slices()) {
    bytes += slice.bytes();
    if (static_cast<double>(bytes) < limits.ratio * static_cast<double>(bytes + row.clean_bytes()))
      continue;
    const unix_ms enough_ms = later_by(oldest_ms, bytes >= limits.bytes ? 0 : limits.age_ms);
    due_ms = std::min(due_ms, std::max(ripe_ms(slice), enough_ms));
  }
  return due_ms;
}

/// `rest_ms`: no record from `offset` on is older.
void raise_compact_to(v1::CompactionRow& row, std::uint64_t offset, unix_ms rest_ms) {
  std::uint64_t from = row.latest().compact_to();
  CAIRN_CHECK(offset > from, "compact_to would go from {} to {}", from, offset);
  int whole = 0;
  for (dirty_slice& slice : *row.mutable_slices()) {
    const std::uint64_t end = slice.end_offset();
    const std::uint64_t bytes =
        end <= offset ? slice.bytes() : slice.bytes() / (end - from) * (offset - from);
    row.set_clean_bytes(row.clean_bytes() + bytes);
    if (end > offset) {
      slice.set_bytes(slice.bytes() - bytes);
      slice.set_first_ms(std::max(slice.first_ms(), std::min(rest_ms, slice.last_ms())));
      break;
    }
    from = end;
    ++whole;
  }
  row.mutable_slices()->DeleteSubrange(0, whole);
  row.mutable_latest()->set_compact_to(offset);
  row.clear_is_hurried();
}

/// The offsets from `gap_from` to `offset` have no record.
void raise_stable(v1::CompactionRow& row, std::uint64_t offset, std::uint64_t gap_from) {
  if (gap_from > row.latest().stable_offset()) row.set_records_end(gap_from);
  row.mutable_latest()->set_stable_offset(offset);
  row.set_has_gaps(true);
}

/// Where the aborted ranges begin that lead up to `offset`.
std::uint64_t aborted_from(const transaction_ranges& aborted, std::uint64_t id,
                           std::uint64_t offset) {
  for (auto it = std::make_reverse_iterator(aborted.all().lower_bound({id, offset}));
       it != aborted.all().rend() && it->first.first == id && it->second.end >= offset; ++it)
    offset = it->first.second;
  return offset;
}

/// Likewise, with the ranges that the state has forgotten. It may be too low, but never too high.
std::uint64_t gap_before(const v1::CompactionRow& row, const transaction_ranges& aborted,
                         std::uint64_t id, std::uint64_t offset) {
  offset = aborted_from(aborted, id, offset);
  for (int i = row.forgotten_size() - 2; i >= 0; i -= 2) {
    if (row.forgotten(i) < offset && offset <= row.forgotten(i + 1))
      offset = aborted_from(aborted, id, row.forgotten(i));
  }
  return offset;
}

/// How far a round may go. The stable offset passes open records below the floor, but a removal
/// may keep those. They must replace nothing, and their abort must not be forgotten.
std::uint64_t decided_offset(const transaction_table& transactions, const stream_row& s,
                             std::uint64_t rules) {
  const auto open = transactions.open_ranges().next(s.id);
  return open && rules >= proto::k_cluster_version_undo ? open->first
                                                        : transactions.stable_offset(s);
}

/// Only the last few spans stay exact. One covers the others, and the records between them.
void note_forgotten(v1::CompactionRow& row, std::vector<offset_span> spans) {
  constexpr int k_spans_max = 16;
  for (int i = 0; i + 1 < row.forgotten_size(); i += 2)
    spans.push_back({row.forgotten(i), row.forgotten(i + 1)});
  std::ranges::sort(spans, {}, &offset_span::first);
  auto& edges = *row.mutable_forgotten();
  edges.Clear();
  for (const offset_span& span : spans) {
    if (span.end <= row.latest().stable_offset()) continue;
    if (edges.empty() || *edges.rbegin() < span.first) edges.Resize(edges.size() + 2, span.first);
    *edges.rbegin() = std::max(*edges.rbegin(), span.end);
    if (edges.size() > 2 * k_spans_max) edges.erase(edges.begin() + 1, edges.begin() + 3);
  }
}

/// No record from the stream's stable offset on is older. 0: it has no open transaction.
unix_ms open_since_ms(const transaction_table& transactions, std::string_view stream) {
  unix_ms oldest_ms = 0;
  for (const auto* const t : transactions.writers_of(stream)) {
    if (oldest_ms == 0 || t->row.since_ms() < oldest_ms) oldest_ms = t->row.since_ms();
  }
  return oldest_ms;
}

bool is_sound(const v1::CompactionRow& row) {
  const auto is_time = [](unix_ms time_ms) { return time_ms == bounded_time(time_ms); };
  std::uint64_t end = row.latest().compact_to();
  for (const dirty_slice& slice : row.slices()) {
    if (std::exchange(end, slice.end_offset()) >= slice.end_offset() ||
        !is_time(slice.first_ms()) || !is_time(slice.last_ms()))
      return false;
  }
  return is_time(row.earlier_ms()) && is_time(row.compacted_ms()) &&
         std::max(row.purged_offset(), row.earlier_offset()) <= row.compacted_offset() &&
         std::max(row.compacted_offset(), row.unfinished().compact_to()) <=
             row.latest().compact_to();
}

}  // namespace

compaction_offsets compaction_table::of(std::uint64_t stream_id) const {
  const entry* const found = entries_.find(stream_id);
  if (found == nullptr) return {};
  const v1::CompactionRow& row = found->row;
  return {row.latest().compact_to(), row.compacted_offset(), row.purged_offset(),
          row.latest().round(), row.inherited_purge()};
}

std::uint64_t compaction_table::purged_tombstones_end(std::uint64_t stream_id) const {
  const entry* const found = entries_.find(stream_id);
  return found == nullptr ? 0 : end_of_purged(found->row);
}

bool compaction_table::may_have_gaps(std::uint64_t stream_id) const {
  const entry* const found = entries_.find(stream_id);
  return (found != nullptr && found->row.has_gaps()) ||
         (transactions_.aborted().next(stream_id) && !planted(90));
}

bool compaction_table::any_may_have_gaps() const {
  return !entries_.all().empty() || !transactions_.aborted().all().empty();
}

bool compaction_table::may_have_transactions(std::uint64_t stream_id) const {
  const entry* const found = entries_.find(stream_id);
  return transactions_.was_used() && (found == nullptr || !found->row.is_plain());
}

std::optional<std::uint64_t> compaction_table::stored_bytes(std::uint64_t stream_id) const {
  const entry* const found = entries_.find(stream_id);
  if (found == nullptr || streams_.find(stream_id)->settings().compact == 0) return std::nullopt;
  std::uint64_t bytes = found->row.clean_bytes();
  for (const dirty_slice& slice : found->row.slices())
    bytes += slice.bytes();
  return bytes;
}

void compaction_table::describe(const stream_row& s, stream_info& to) const {
  const compaction_offsets offsets = of(s.id);
  to.compacted_offset = record_offset(offsets.compacted_offset);
  to.purged_offset = record_offset(std::max(offsets.purged_offset, offsets.inherited_purge));
  to.live_bytes = stored_bytes(s.id);
  to.awaits_compact =
      s.settings().compact == 0 && proto::has_policy(streams_.topic_row_of(s), "compact");
}

std::vector<std::uint64_t> compaction_table::streams_after(std::uint64_t passed_round) const {
  std::vector<std::uint64_t> ids;
  const auto look = [&](std::uint64_t id, const entry& e) {
    if (e.row.latest().round() > passed_round) ids.push_back(id);
  };
  if (passed_round >= finished_round()) {
    for (const std::uint64_t id : unfinished_)
      look(id, entries_.at(id));
  } else {
    for (const auto& [id, e] : entries_.all())
      look(id, e);
  }
  return ids;
}

// While a member is down, ranges are not forgotten, and must not start one round after the other.
bool compaction_table::wants_ranges(bool takes_all) const {
  return takes_all || transactions_.aborted().size() >= head_.covered_ranges() + round_ranges_;
}

bool compaction_table::has_new_ranges(std::uint64_t id) const {
  const transaction_ranges& aborted = transactions_.aborted();
  const entry* const known = entries_.find(id);
  const v1::CompactionRow::Goal& goal =
      known == nullptr ? v1::CompactionRow::Goal::default_instance() : known->row.latest();
  if (streams_.rules() < proto::k_cluster_version_whole_copies) {
    const auto range = aborted.next(id, goal.stable_offset());
    return range && range->end <= transactions_.stable_offset(*streams_.find(id));
  }
  return std::any_of(std::make_reverse_iterator(aborted.all().lower_bound({id + 1, 0})),
                     std::make_reverse_iterator(aborted.all().lower_bound({id, 0})),
                     [&](const auto& one) { return one.second.row > goal.aborted_row(); });
}

std::uint64_t compaction_table::take_ranges(std::uint64_t id, v1::CompactionRow::Goal& goal) const {
  if (streams_.rules() < proto::k_cluster_version_whole_copies) return 0;
  const auto& all = transactions_.aborted().all();
  const std::uint64_t before = goal.aborted_row();
  std::uint64_t count = 0;
  for (auto it = all.lower_bound({id, 0}); it != all.end() && it->first.first == id; ++it) {
    count += it->second.row > before ? 1 : 0;
    goal.set_aborted_row(std::max(goal.aborted_row(), it->second.row));
  }
  return count;
}

bool compaction_table::is_too_soon(const expiry_time& now) const {
  return round() != 0 && now.log_ms < head_.began_ms() + k_round_pause_ms;
}

std::map<std::uint64_t, compaction_table::step> compaction_table::find_steps(
    const expiry_time& now, bool takes_all, std::size_t most) const {
  std::map<std::uint64_t, step> steps;
  for (const auto& [due_ms, id] : queue_) {
    if (steps.size() >= most || (due_ms > now.log_ms && !takes_all)) break;
    const entry& e = entries_.at(id);
    const stream_row& s = *streams_.find(id);
    step next{.purges = e.row.earlier_offset() != 0 &&
                        has_age(e.row.earlier_ms(), s.settings().tombstone_ms, now)};
    if (takes_all || dirty_due_ms(e.row, s.settings(), e.limits) <= now.log_ms) {
      for (const dirty_slice& slice : e.row.slices()) {
        if (!has_age(slice.last_ms(), s.settings().compact_lag_ms, now)) break;
        next.compact_to = slice.end_offset();
      }
      next.compact_to =
          std::min(next.compact_to, decided_offset(transactions_, s, streams_.rules()));
      if (next.compact_to <= e.row.latest().compact_to()) next.compact_to = 0;
    }
    if (next.purges || next.compact_to != 0) steps[id] = next;
  }
  if (!wants_ranges(takes_all)) return steps;
  const transaction_ranges& aborted = transactions_.aborted();
  for (auto id = aborted.first_stream_from(0); id && steps.size() < most;
       id = aborted.first_stream_from(*id + 1)) {
    if (has_new_ranges(*id)) steps.try_emplace(*id);
  }
  return steps;
}

bool compaction_table::has_work(const expiry_time& now, bool takes_all) const {
  return !find_steps(now, takes_all, 1).empty();
}

std::optional<std::string> compaction_table::begin_command(const expiry_time& now,
                                                           bool takes_all) const {
  if (is_too_soon(now) || !has_work(now, takes_all)) return std::nullopt;
  v1::CompactionCommand c;
  v1::CompactionCommand::Begin& to = *c.mutable_begin();
  to.set_settled_ms(now.settled_ms);
  to.set_log_ms(now.log_ms);
  to.set_steady_since_ms(now.steady_since_ms);
  to.set_slowdown(now.slowdown);
  to.set_takes_all(takes_all);
  return c.SerializeAsString();
}

std::string compaction_table::finish_command(std::uint64_t passed_round) {
  v1::CompactionCommand c;
  c.mutable_finish()->set_round(passed_round);
  return c.SerializeAsString();
}

append_outcome compaction_table::apply(std::string_view body) {
  constexpr unix_ms k_slowdown_max = 1000;  // so that no product with a time overflows
  v1::CompactionCommand c;
  if (!c.ParseFromString(std::string(body)) || c.what_case() == v1::CompactionCommand::WHAT_NOT_SET)
    return {.code = errc::invalid_argument, .detail = "malformed command about compaction"};
  if (c.has_finish()) return {.replayed = !finish(c.finish().round())};
  if (c.has_bypass()) return {.replayed = !bypass(c.bypass())};
  if (c.has_begin()) {
    const v1::CompactionCommand::Begin& at = c.begin();
    const expiry_time now{bounded_time(at.settled_ms()), bounded_time(at.log_ms()),
                          bounded_time(at.steady_since_ms()),
                          std::clamp<unix_ms>(at.slowdown(), 1, k_slowdown_max)};
    return {.replayed = !begin(now, at.takes_all())};
  }
  for (const std::uint64_t id : c.hurry().stream_ids()) {
    if (!entries_.contains(id) || entries_.at(id).row.slices().empty()) continue;
    entries_.edit(id).row.set_is_hurried(true);
    requeue(id, entries_.at(id));
  }
  for (const auto& one : c.measure().streams()) {
    const entry* const found = entries_.find(one.id());
    if (found == nullptr || found->row.latest().round() > c.measure().round()) continue;
    entries_.edit(one.id()).row.set_clean_bytes(std::min(one.bytes(), k_setting_max));
    requeue(one.id(), *found);
  }
  return {};
}

bool compaction_table::begin(const expiry_time& now, bool takes_all) {
  if (is_too_soon(now)) return false;
  const auto steps = find_steps(now, takes_all, takes_all ? SIZE_MAX : k_round_streams_max);
  if (steps.empty()) return false;
  if (streams_.rules() >= proto::k_cluster_version_proofs)
    note_term_of_round(head_, streams_.applied().entry.term.value());
  head_.set_round(round() + 1);
  head_.set_began_ms(streams_.applied().timestamp_ms);
  const std::uint64_t ranges = transactions_.aborted().size();
  if (wants_ranges(takes_all)) head_.set_covered_ranges(ranges);
  for (const auto& [id, next] : steps) {
    const stream_row& s = *streams_.find(id);
    entry& e = entries_.edit_or_add(id);
    if (next.compact_to != 0)
      raise_compact_to(e.row, next.compact_to, open_since_ms(transactions_, s.name));
    const std::uint64_t stable = std::max(e.row.latest().stable_offset(),
                                          decided_offset(transactions_, s, streams_.rules()));
    raise_stable(e.row, stable, gap_before(e.row, transactions_.aborted(), id, stable));
    if (const std::uint64_t taken = take_ranges(id, *e.row.mutable_latest()); taken > 0)
      head_.set_covered_ranges(std::min(ranges, head_.covered_ranges() + taken));
    if (next.purges) raise_purged(e.row);
    e.row.mutable_latest()->set_round(round());
    if (unfinished_.insert(id).second) *e.row.mutable_unfinished() = e.row.latest();
    requeue(id, e);
  }
  return true;
}

void compaction_table::forget_ranges(std::uint64_t id, v1::CompactionRow& row,
                                     const v1::CompactionRow::Goal& reached) {
  std::vector<offset_span> unstable;
  const auto& all = transactions_.aborted().all();
  for (auto it = all.lower_bound({id, row.held_below()});
       it != all.end() && it->first.first == id;) {
    const auto [at, range] = *it++;
    if (range.end > reached.stable_offset() && range.row > reached.aborted_row()) continue;
    if (range.end > row.latest().stable_offset()) unstable.push_back({at.second, range.end});
    if (on_forget_) on_forget_(id, {at.second, range.end});
    transactions_.forget_range(at);
  }
  note_forgotten(row, std::move(unstable));
}

// A stream keeps two goals, so it advances even if a slow member is always some rounds behind.
bool compaction_table::finish(std::uint64_t passed_round) {
  if (passed_round <= finished_round() || passed_round > round()) return false;
  head_.set_finished_round(passed_round);
  const std::size_t ranges_before = transactions_.aborted().size();
  for (const std::uint64_t id : std::vector(unfinished_.begin(), unfinished_.end())) {
    const v1::CompactionRow& was = entries_.at(id).row;
    if (std::max(was.unfinished().round(), was.waits_for_round()) > passed_round) continue;
    entry& e = entries_.edit(id);
    v1::CompactionRow& row = e.row;
    const bool is_done = row.latest().round() <= passed_round;
    const v1::CompactionRow::Goal& reached = is_done ? row.latest() : row.unfinished();
    forget_ranges(id, row, reached);
    if (row.held_below() == 0 && reached.compact_to() > row.compacted_offset()) {
      row.set_compacted_offset(reached.compact_to());
      row.set_compacted_ms(streams_.applied().timestamp_ms);
      if (row.earlier_offset() == 0) {
        row.set_earlier_offset(row.compacted_offset());
        row.set_earlier_ms(row.compacted_ms());
      }
    }
    if (is_done && row.held_below() == 0) {
      row.clear_unfinished();
      unfinished_.erase(id);
    } else {
      *row.mutable_unfinished() = row.latest();
    }
    requeue(id, e);
  }
  const std::uint64_t forgotten = ranges_before - transactions_.aborted().size();
  const std::uint64_t covered = unfinished_.empty() ? 0 : head_.covered_ranges();
  head_.set_covered_ranges(covered - std::min(covered, forgotten));
  return true;
}

bool compaction_table::bypass(const v1::CompactionCommand::Bypass& c) {
  if (streams_.rules() < proto::k_cluster_version_whole_copies || c.packs().round() > round() ||
      !history_.bypass(c.packs(), c.packs_end(), streams_.applied().timestamp_ms))
    return false;
  hold(c.packs());
  head_.set_has_bypassed(!held_.empty());
  return true;
}

void compaction_table::follow_packs(std::string_view body) {
  v1::HistoryCommand c;
  if (streams_.rules() >= proto::k_cluster_version_whole_copies &&
      c.ParseFromString(std::string(body)) && c.has_compacted())
    hold(c.compacted());
}

void compaction_table::hold(const v1::HistoryCommand::Compacted& c) {
  std::map<std::uint64_t, std::uint64_t> listed;
  for (const auto& one : c.held())
    listed[one.id()] = one.below();
  const bool releases = c.releases() && c.round() == round();
  if (releases) head_.clear_has_bypassed();
  for (const std::uint64_t id : unfinished_) {
    if (c.holds_keys() && of(id).compact_to != 0) listed.try_emplace(id, 1);
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): a row goes when its stream does
    const std::uint64_t below = c.holds_all() ? streams_.find(id)->next_offset : listed[id];
    if (below > entries_.at(id).row.held_below()) {
      entries_.edit(id).row.set_held_below(below);
      held_.insert(id);
    } else if (below == 0 && releases && held_.erase(id) > 0) {
      // Readers may still use the old packs. A round without work tells when none does.
      head_.set_round(c.round() + 1);
      v1::CompactionRow& row = entries_.edit(id).row;
      row.set_waits_for_round(round());
      row.clear_held_below();
    }
  }
}

void compaction_table::follow(std::uint64_t stream_id) {
  const stream_row& s = *streams_.find(stream_id);
  const stream_settings& settings = s.settings();
  if (!has_later_settings(settings) && !entries_.contains(stream_id)) return;
  entry& e = entries_.edit_or_add(stream_id);
  v1::CompactionRow& row = e.row;
  if (!has_later_settings(settings) && !row.has_gaps()) return remove(stream_id);
  row.clear_settings();
  for (const stream_setting& one : listed_settings(settings, k_first_settings.size()))
    row.add_settings(settings.*one.value);

  const v1::TopicRow* const topic = streams_.topic_row_of(s);
  e.limits = proto::dirty_limits_of(topic);
  const storage::run_floor floor = streams_.floor_of(s);
  const bool is_spared = settings.compact != 0 && !proto::has_policy(topic, "delete");
  row.clear_spared_from();
  if (is_spared) row.set_spared_from(floor.position);  // so nothing comes back
  streams_.spare_stream(stream_id, is_spared ? std::optional(floor.position) : std::nullopt);

  if (floor.offset >= row.latest().compact_to()) row.clear_clean_bytes();
  if (settings.compact == 0 || s.importing) {
    row.clear_slices();
    row.clear_tombstones_end();
    row.clear_is_plain();
  } else if (row.slices().empty() && s.next_offset > row.latest().compact_to()) {
    // Of the records from before the setting, the state knows only the average size.
    const std::uint64_t passed = std::max(floor.offset, row.latest().compact_to());
    dirty_slice& all = *row.add_slices();
    all.set_end_offset(s.next_offset);
    all.set_bytes(s.total_bytes - s.total_bytes / s.next_offset * passed);
    all.set_first_ms(s.created_ms);
    all.set_last_ms(s.last_append_ms);
  }
  requeue(stream_id, e);
}

void compaction_table::stored(std::uint64_t stream_id, byte_span records, std::uint64_t count) {
  const stream_row& s = *streams_.find(stream_id);
  entry& e = entries_.edit(stream_id);
  if (streams_.rules() >= proto::k_cluster_version_whole_copies) {
    note_tombstones(e.row, records, s.next_offset - count);
    const bool was_plain = e.row.is_plain() || s.next_offset == count || !transactions_.was_used();
    e.row.set_is_plain(was_plain && !transactions_.first_open_position(stream_id));
  }
  auto& slices = *e.row.mutable_slices();
  const std::uint64_t lag_ms = s.settings().compact_lag_ms;
  const unix_ms now_ms = s.last_append_ms;
  while (slices.size() > 1 && later_by(slices[1].last_ms(), lag_ms) <= now_ms) {
    slices[1].set_first_ms(slices[0].first_ms());
    slices[1].set_bytes(slices[0].bytes() + slices[1].bytes());
    slices.DeleteSubrange(0, 1);
  }
  if (slices.empty() || (lag_ms != 0 && slices.size() < 2 * k_slices_per_lag &&
                         now_ms > later_by(slices.rbegin()->first_ms(), lag_ms / k_slices_per_lag)))
    slices.Add()->set_first_ms(now_ms);
  dirty_slice& last = *slices.rbegin();
  last.set_end_offset(s.next_offset);
  last.set_bytes(last.bytes() + records.size());
  last.set_last_ms(now_ms);
  requeue(stream_id, e);
}

void compaction_table::counted(const v1::RetentionCount& count) {
  entry& e = entries_.edit(count.stream_id());
  e.row.set_is_hurried(count.wants_round() && !e.row.slices().empty());
  if (count.before_offset() != 0 && count.slices_size() == 1)
    e.row.set_clean_bytes(std::min(e.row.clean_bytes(), count.slices(0).bytes()));
  requeue(count.stream_id(), e);
}

void compaction_table::restored_gaps(std::uint64_t stream_id, std::uint64_t trailing) {
  const std::uint64_t next_offset = streams_.find(stream_id)->next_offset;
  raise_stable(entries_.edit_or_add(stream_id).row, next_offset, next_offset - trailing);
}

void compaction_table::inherit_purge(std::uint64_t stream_id, std::uint64_t offset) {
  if (entries_.contains(stream_id) && !planted(107))
    inherit_from_source(entries_.edit(stream_id).row, offset,
                        streams_.find(stream_id)->next_offset);
}

void compaction_table::remove(std::uint64_t stream_id) {
  const auto gone = entries_.erase(stream_id);
  if (!gone) return;
  if (const auto queued_ms = gone->queued_ms) queue_.erase({*queued_ms, stream_id});
  later_slices_ -= static_cast<std::uint64_t>(gone->later_slices);
  unfinished_.erase(stream_id);
  held_.erase(stream_id);
  streams_.spare_stream(stream_id, std::nullopt);
}

void compaction_table::requeue(std::uint64_t id, const entry& e) {
  const int slices = std::max(e.row.slices_size() - 1, 0);
  later_slices_ += static_cast<std::uint64_t>(slices - std::exchange(e.later_slices, slices));
  const stream_settings& settings = streams_.find(id)->settings();
  std::optional<unix_ms> due_ms;
  if (!e.row.slices().empty()) due_ms = dirty_due_ms(e.row, settings, e.limits);
  if (settings.compact != 0 && e.row.earlier_offset() != 0)
    due_ms =
        std::min(due_ms.value_or(k_never_due), later_by(e.row.earlier_ms(), settings.tombstone_ms));
  if (due_ms == e.queued_ms) return;
  if (e.queued_ms) queue_.erase({*e.queued_ms, id});
  if (due_ms) queue_.emplace(*due_ms, id);
  e.queued_ms = due_ms;
}

void compaction_table::put_head(state_rows& to) const {
  if (round() != 0) to.add(row_subkind::rounds, 0, head_.SerializeAsString());
}

bool compaction_table::restore(row_type /*type*/, std::uint64_t /*number*/, std::string_view body) {
  return parse_row(body, head_) && finished_round() <= round() &&
         head_.began_ms() == bounded_time(head_.began_ms());
}

std::string compaction_table::format::save(const entry& e) {
  return e.row.SerializeAsString();
}

bool compaction_table::format::load(std::uint64_t /*number*/, std::string_view body, entry& e) {
  return parse_row(body, e.row) && is_sound(e.row);
}

status compaction_table::finish_restore() {
  entries_.adopt_or_drop("rows of compaction", [this](std::uint64_t id, const entry& e) {
    const stream_row* const s = streams_.find(id);
    if (s == nullptr) return false;
    const stream_settings all = with_later_settings(s->settings(), e.row.settings());
    if (all != s->settings()) streams_.restore_settings(*s, all);
    e.limits = proto::dirty_limits_of(streams_.topic_row_of(*s));
    if (e.row.has_spared_from()) streams_.spare_stream(id, e.row.spared_from());
    if (e.row.has_unfinished()) unfinished_.insert(id);
    if (e.row.has_unfinished() && e.row.held_below() != 0) held_.insert(id);
    requeue(id, e);
    return true;
  });
  return {};
}

}  // namespace cairn::actors
