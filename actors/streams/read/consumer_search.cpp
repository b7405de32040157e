#include "actors/streams/read/consumer_search.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/prefix_scan.hpp"

namespace cairn::actors {
namespace {

/// One scan passes no more packs, so that a slow bucket does not keep it from answering.
constexpr std::size_t k_scan_packs_max = 256;
/// The search for the oldest record looks no further. It then reports an age that may be too high.
constexpr std::size_t k_oldest_runs_max = 4 * k_look_rows;

/// Brings the first runs of the packs [first, end) into the cache, all at once. A failure is left
/// to the scan that needs them.
void fetch_first_runs(const table_view& tables, std::size_t first, std::size_t end) {
  tables.in_parallel(end - first, [&](std::size_t i) {
    std::vector<storage::run> runs;
    static_cast<void>(tables.scan(first + i, tables.begin_of(first + i), 0, 1, false, runs));
  });
}

/// Selected streams that may have live records from some position on. That is in their floor.
struct later_streams {
  std::vector<stream_view> views;
  bool complete = true;  ///< false: there are too many to look at
};

later_streams streams_from(const applied_streams& streams,
                           const v1::SubscriptionSettings& selection, std::uint64_t position) {
  later_streams found;
  const std::string_view selector = proto::selector_of(selection);
  streams.with_state([&](const stream_state& state, const auto& tables) {
    std::size_t seen = 0;
    visit_selected(state, selector, {}, [&](const stream_state::stream& one) {
      found.complete = seen++ < k_look_rows;
      if (!found.complete) return false;
      if (one.last_position >= position && proto::selects(selection, one.name)) {
        stream_view s = view_of(state, one, tables);
        s.floor.position = std::max(s.floor.position, position);
        if (s.floor.offset < one.next_offset) found.views.push_back(std::move(s));
      }
      return selection.has_prefix();
    });
  });
  return found;
}

/// Ask it under the same lock as for the records: an undo may begin or finish at any time.
std::uint64_t passed_end_in(const stream_state& state, const log_stretch& where, std::uint64_t id) {
  const subscription* const s =
      where.passer == 0 ? nullptr : state.subscriptions().with_id(where.passer);
  return s == nullptr ? 0 : s->passed_end(id);
}

/// True if tables of `files_round` may still hold runs of the stream whose abort `state` has
/// forgotten. The node has missed a round, or one has finished since the read took its tables.
bool may_show_removed(const stream_state& state, std::uint64_t files_round, std::uint64_t id) {
  return files_round < state.compaction().finished_round() && state.compaction().may_have_gaps(id);
}

/// A time that the stream's first record from `from` on is not older than, without the bucket. A
/// lag that is too low would hide that retention is near.
std::uint64_t earliest_ms(const stream_view& s, const storage::run_floor& from) {
  const table_view tables(*s.tables);
  const auto known_ms = std::max(
      from.time_ms, static_cast<std::uint64_t>(std::min(s.info.created_ms, s.info.last_append_ms)));
  // Each record before it has taken a position.
  const std::size_t first = tables.number_of(std::max(from.position, from.offset - s.floor.offset));
  if (first >= tables.pack_count()) return known_ms;
  const std::uint64_t pack_ms = tables.cleaned(first)->info.first_ms;
  // Restored records keep their time, so they can be older than the packs before them.
  const bool is_sorted = pack_ms <= static_cast<std::uint64_t>(s.info.last_append_ms);
  // An imported stream is newer than its records, so its creation is no bound for them.
  if (is_sorted && pack_ms != 0 && s.info.last_append_ms < s.info.created_ms)
    return std::max(from.time_ms, pack_ms);
  return std::max(known_ms, is_sorted ? pack_ms : 0);
}

}  // namespace

v1::ConsumerReply& consumer_search::reply() {
  if (reply_) return *reply_;
  reply_ = std::make_shared<v1::ConsumerReply>();
  out_.reply = consumers_reply{reply_};
  return *reply_;
}

result<std::uint64_t> consumer_search::skip_packs(const v1::SubscriptionSettings& selection,
                                                  const table_view& tables,
                                                  const log_stretch& where) {
  std::uint64_t position = where.from;
  for (std::size_t pack = tables.number_of(position); where.from_ms != 0 &&
                                                      pack < tables.pack_count() &&
                                                      !tables.needs_bucket(pack, where.from_ms);)
    position = tables.begin_of(++pack);
  if (where.splits_run || tables.number_of(position) >= tables.pack_count()) return position;
  if (cached_only_) return error{errc::would_block, "the search may be slow"};
  const later_streams later = streams_from(streams_, selection, position);
  const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
  const auto is_after = [&](const stream_view& s) {
    bool found = false;
    without_bucket([&] { found = find_first(s, s.floor).ok(); });
    return found && (runs_.empty() || runs_[0].position >= packs_end);
  };
  return later.complete && std::ranges::all_of(later.views, is_after) ? packs_end : position;
}

result<std::uint64_t> consumer_search::scan(const v1::SubscriptionSettings& selection,
                                            log_stretch& where, std::size_t runs_max,
                                            const visitor& visit) {
  if (where.from >= where.end) return where.end;
  if (!selection.has_prefix()) return look_up(selection.stream(), where, visit);
  if (where.committed) {
    const auto open = with_state([&](const stream_state& state) {
      return state.transactions().first_open_under(selection.prefix());
    });
    where.end = std::min(where.end, open.value_or(where.end));
  }
  std::shared_ptr<const run_tables> held;
  const std::uint64_t round = streams_.with_state([&](const stream_state& state, const auto& now) {
    held = now;
    return state.compaction().finished_round();
  });
  const table_view tables(*held);
  const auto start = skip_packs(selection, tables, where);
  if (!start) return start.error();
  std::uint64_t next = *start;
  const std::size_t first_table = tables.number_of(next);
  std::size_t fetched_to = first_table + 1;
  prefix_scan rows(streams_, tables,
                   {.prefix = selection.prefix(),
                    .from = next,
                    .end = where.end,
                    .from_ms = where.from_ms,
                    .with_gaps = where.with_gaps,
                    .work_max = runs_max},
                   disk_, out_);
  while (rows.goes_on()) {
    const std::size_t table = tables.number_of(next);
    const std::size_t seen = rows.work();
    if (disk_ == disk_use::bucket && !rows.jumps() && table >= fetched_to &&
        table < tables.pack_count()) {
      if (table >= first_table + search_budget(k_scan_packs_max)) break;
      // As many as the rest of this scan can take, if they are like those before.
      const std::size_t more =
          (table - first_table) * (runs_max - seen) / std::max<std::size_t>(seen, 1);
      fetched_to = std::min({table + more + 1, first_table + k_scan_packs_max,
                             tables.number_of(where.end) + 1, tables.pack_count()});
      fetch_first_runs(tables, table, fetched_to);
    }
    const status read = rows.step();
    // A pack that cannot be read must not hide those before it.
    if (read.code() == errc::unavailable && next > where.from) break;
    if (!read) return read.error();
    const std::uint64_t from = std::exchange(next, rows.position());
    std::optional<std::uint64_t> stop;
    const bool tables_are_old = with_state([&](const stream_state& state) {
      // The state forgets the aborts of a finished round, but `held` may still have their runs.
      // A scan with gaps wants those anyway, and a new gap row may repeat what it has visited.
      if (!where.with_gaps && state.compaction().finished_round() != round) return true;
      stop = visit_runs(state, selection, where, rows, from, visit);
      return false;
    });
    if (tables_are_old) {
      log_stretch rest = where;
      rest.from = from;
      const auto reached = scan(selection, rest, runs_max - seen, visit);
      return reached.code() == errc::unavailable && from > where.from ? from : reached;
    }
    if (stop) return std::min(*stop, where.end);
  }
  return std::min(next, where.end);
}

std::optional<std::uint64_t> consumer_search::visit_runs(const stream_state& state,
                                                         const v1::SubscriptionSettings& selection,
                                                         const log_stretch& where,
                                                         prefix_scan& rows, std::uint64_t from,
                                                         const visitor& visit) {
  const std::uint64_t begun_at = std::min(where.begun_at, where.from);
  for (const storage::run& r : rows.runs()) {
    scanned_ms_ = r.time_ms;
    const stream_state::stream* const s = state.find(r.stream);
    if (s == nullptr || !proto::selects(selection, s->name)) continue;
    live_range live = liveness(state).of(r);
    if (!live && !(where.with_gaps && live.needs_row() && r.first_position() >= begun_at)) continue;
    rows.count_match();
    const std::uint64_t passed = passed_end_in(state, where, r.stream);
    if (passed >= r.end_offset()) continue;
    live.first = std::max({live.first, passed, r.offset + from - std::min(from, r.position)});
    if (!visit(state, r, live)) return std::max(from, r.position);
  }
  return std::nullopt;
}

result<std::uint64_t> consumer_search::look_up(std::string_view stream, log_stretch& where,
                                               const visitor& visit) {
  stream_view view;
  std::uint64_t passed = 0;
  streams_.with_state([&](const stream_state& state, const auto& tables) {
    where.end = state.applied().next_position.value();
    if (const auto* const s = state.find(stream)) view = view_of(state, *s, tables);
    passed = passed_end_in(state, where, view.id);
    if (!where.committed || view.id == 0) return;
    where.end = state.transactions().first_open_position(view.id).value_or(where.end);
  });
  if (view.id == 0 || where.end <= where.from) return where.end;
  if (passed != 0 && passed >= view.info.bounds.next.value()) return where.end;
  storage::run_floor from = view.floor;
  from.offset = std::max(from.offset, passed);
  std::uint64_t position = where.from;
  if (where.splits_run && position > from.position) {
    const table_view tables(*view.tables);
    if (auto read = scan_table(tables, tables.number_of(position), position, 0, 1); !read)
      return read.error();
    if (!runs_.empty() && runs_[0].stream == view.id && runs_[0].position < position) {
      from.offset = std::max(from.offset, runs_[0].offset + position - runs_[0].position);
      position = runs_[0].position;
    }
  }
  if (view.last_position < position) return where.end;
  from.position = std::max(from.position, position);
  from.time_ms = std::max(from.time_ms, where.from_ms);
  auto first = find_first(view, from);
  // A gap row that begins before the stretch has offsets that were already visited.
  while (first && !runs_.empty() && runs_[0].first_position() < position) {
    from.offset = runs_[0].end_offset();
    first = find_first(view, from);
  }
  if (!first) return first.error();
  const record_offset end = where.committed ? view.info.stable_offset : view.info.bounds.next;
  if (runs_.empty() || *first >= end) return where.end;
  return with_state([&](const stream_state& state) {
    const live_range rest{first->value(), end.value()};
    const bool taken = state.find(view.id) == nullptr || visit(state, runs_[0], rest);
    return taken ? where.end : runs_[0].first_position();
  });
}

result<record_offset> consumer_search::find_record(stream_view& s, storage::run_floor& from,
                                                   std::uint64_t& passed) {
  constexpr int k_gaps_max = 64;  // beyond them, an age may be too high
  for (int gaps = 0;; ++gaps) {
    auto first = find_first(s, from);
    if (!first || runs_.empty() || gaps == k_gaps_max) return first;
    std::uint64_t next = runs_[0].end_offset();
    if (!runs_[0].is_gap()) {
      if (!learn_dead(streams_, s, first->value(), 1)) return first;
      if (s.past_dead(first->value()) == first->value()) return first;
      if (!learn_dead(streams_, s, first->value(), k_look_rows)) return first;
      next = s.past_dead(first->value());
    }
    passed += next - first->value();
    from.offset = next;
  }
}

result<std::optional<oldest_record>> consumer_search::first_live(std::uint64_t stream,
                                                                 std::uint64_t from,
                                                                 std::uint64_t end) {
  const std::uint64_t files_round = streams_.files_round();
  stream_view view = view_of(streams_, stream);
  std::optional<oldest_record> found;
  if (view.id == 0) return found;
  storage::run_floor floor = view.floor;
  floor.offset = std::max(floor.offset, from);
  result<record_offset> first = record_offset{};
  std::uint64_t gap = 0;
  const auto pack = without_bucket([&] { first = find_record(view, floor, gap); });
  if (pack && floor.offset < end)
    found = {stream, floor.offset, earliest_ms(view, floor), true, gap};
  if (pack) return found;
  if (!first) return first.error();
  if (runs_.empty() || first->value() >= end) return found;
  const bool may_be_removed = view.may_have_gaps && with_state([&](const stream_state& state) {
                                return may_show_removed(state, files_round, stream);
                              });
  found = {stream, first->value(), runs_[0].time_ms, false, gap, may_be_removed};
  return found;
}

result<std::optional<oldest_record>> consumer_search::first_selected(
    const v1::SubscriptionSettings& selection, log_stretch where) {
  std::optional<oldest_record> found;
  const std::uint64_t files_round = streams_.files_round();
  const auto take_first = [&](const stream_state& state, const storage::run& r, live_range live) {
    found = {r.stream, live.first, r.time_ms,
             false,    0,          may_show_removed(state, files_round, r.stream)};
    return false;
  };
  result<std::uint64_t> next = where.end;
  const auto pack =
      without_bucket([&] { next = scan(selection, where, k_oldest_runs_max, take_first); });
  if (pack) {
    // The search for one stream goes backwards, so its pack is the last one.
    std::uint64_t from = std::max(where.from, selection.has_prefix() ? pack->info.begin : 0);
    // A run that begins before the stretch begins in the same pack.
    if (where.splits_run) from = std::min(from, pack->info.begin);
    const later_streams later = streams_from(streams_, selection, from);
    std::uint64_t time_ms = pack->info.last_ms;
    if (!later.complete && pack->info.first_ms != 0) time_ms = pack->info.first_ms;
    std::uint64_t shortest_ms = UINT64_MAX;
    for (const stream_view& s : later.views) {
      time_ms = std::min(time_ms, earliest_ms(s, s.floor));
      if (const auto own_ms = s.info.settings.retention_ms)
        shortest_ms = std::min(shortest_ms, own_ms);
    }
    if (shortest_ms != UINT64_MAX) reply().set_retention_ms(shortest_ms);
    return {oldest_record{0, 0, std::max(time_ms, where.from_ms)}};
  }
  if (!next) return next.error();
  // look_up() does not tell records from gaps.
  if (found && !selection.has_prefix()) return first_live(found->stream, found->offset, UINT64_MAX);
  if (!found && *next < where.end) found = {0, 0, scanned_ms_};
  return found;
}

// The state knows where a stream's last run begins, but not where it ends. An estimate would show a
// lag for ever for a reader that has stopped right after that run.
result<std::optional<oldest_record>> consumer_search::first_unread(
    const v1::SubscriptionSettings& selection, log_stretch where) {
  const auto held = streams_.tables();
  const table_view tables(*held);
  const std::size_t table = tables.number_of(where.from);
  if (where.from >= where.end || !tables.needs_bucket(table) ||
      where.from <= tables.begin_of(table))
    return first_selected(selection, where);
  const auto start = skip_packs(selection, tables, where);
  if (!start) return start.error();
  where.splits_run = *start == where.from;
  // The packs are skipped only if all selected streams could be looked at.
  if (where.splits_run || streams_from(streams_, selection, tables.begin_of(table)).views.empty())
    return first_selected(selection, where);
  const status read = scan_table(tables, table, where.from, 0, 1);
  if (read.code() == errc::would_block) return read.error();
  where.splits_run = !read;  // then an estimate is all that can be had
  if (!read || runs_.empty() || runs_[0].position >= where.from)
    return first_selected(selection, where);
  const storage::run r = runs_[0];
  const auto rest = with_state([&](const stream_state& state) -> std::optional<oldest_record> {
    const stream_state::stream* const s = state.find(r.stream);
    if (s == nullptr || !proto::selects(selection, s->name)) return std::nullopt;
    live_range live = liveness(state).of(r);
    live.first = std::max(live.first, r.offset + where.from - r.position);
    if (!live) return std::nullopt;
    return oldest_record{r.stream, live.first, r.time_ms};
  });
  if (rest) return rest;
  return first_selected(selection, where);
}

std::uint64_t consumer_search::age_ms(const std::optional<oldest_record>& record) const {
  const auto now_ms = static_cast<std::uint64_t>(std::max<unix_ms>(now_ms_, 0));
  return record && record->time_ms != 0 ? now_ms - std::min(now_ms, record->time_ms) : 0;
}

}  // namespace cairn::actors
