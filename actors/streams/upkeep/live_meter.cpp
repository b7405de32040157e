#include "actors/streams/upkeep/live_meter.hpp"

#include "actors/state/stream_state.hpp"

namespace cairn::actors {
namespace {

std::uint64_t with_rows(const live_totals::part& live) {
  return live.bytes + k_row_bytes_min * live.runs;
}

/// The position of the run that completes this share of the bytes that the cap counts, or else the
/// scan's first.
std::uint64_t position_at(live_scan scan, double share) {
  const std::uint64_t begin = scan.position();
  // The bytes up to and including each run, and its position.
  std::deque<std::pair<std::uint64_t, std::uint64_t>> positions;
  std::uint64_t bytes = 0;
  while (scan.next()) {
    for (const live_run& r : scan.runs()) {
      if (!r.spared) positions.emplace_back(bytes += bytes_in(r, r.range), r.position);
    }
  }
  const auto wanted = static_cast<std::uint64_t>(share * static_cast<double>(bytes));
  const auto found = std::ranges::partition_point(
      positions, [wanted](const auto& one) { return one.first < wanted; });
  return !scan.outcome() || found == positions.end() ? begin : found->second;
}

disk_usage usage_on_disk(const live_totals& live, std::uint64_t disk_bytes) {
  const double factor =
      static_cast<double>(disk_bytes) / std::max(static_cast<double>(live.live_bytes()), 1.0);
  const auto on_disk = [factor](std::uint64_t bytes) {
    return static_cast<std::uint64_t>(factor * static_cast<double>(bytes));
  };
  return {on_disk(live.unspared.bytes), on_disk(live.undo_bytes), on_disk(live.capped_undo_bytes),
          on_disk(live.imported_bytes)};
}

/// Nothing expires without an entry.
expiry_point due_after(const expiry_point& now, const expiry_point& due) {
  expiry_point next;
  next.lower(expiry_point::entry, now.at[expiry_point::entry] + 1);
  return due.is_reached(now) ? next : due;
}

table_facts facts_of_table(const storage::run_file& table, const live_totals& live) {
  table_facts facts{table.info, table.live_bytes, table.dead_bytes(),
                    live.spared.runs + live.unspared.runs};
  const std::uint64_t bytes = facts.capped_bytes();
  const std::uint64_t spared = with_rows(live.spared);
  // In doubt it counts too little, so that spared runs cost no other stream a record.
  facts.counted_bytes =
      spared == 0 ? bytes : std::min(with_rows(live.unspared), bytes - std::min(bytes, spared));
  facts.used = usage_on_disk(live, bytes);
  facts.can_expire = live.can_expire;
  facts.due = live.due;
  facts.streams = live.streams;
  return facts;
}

}  // namespace

live_meter::live_meter(store_context& store, scrubber& scrubs) : store_(store), scrubber_(scrubs) {
  store_.files.watch([this](std::size_t first, const run_files& removed, const run_files& added) {
    std::vector<table_facts> facts;
    for (const auto& table : added)
      facts.emplace_back(facts_of_table(*table, {})).stale = table->live_bytes != 0;
    tables_.splice(first, removed.size(), facts);
  });
  scrubber_.watch([this](const storage::run_file& table) { forget(table); });
}

void live_meter::forget(const storage::run_file& table) {
  const std::size_t i = files_.tables().place_of(table);
  if (i == tables_.size()) return;
  table_facts& facts = tables_.edit(i);
  facts.damaged = !scrubber_.health(table);
  facts.stale = facts.damaged || facts.live_bytes != 0;
}

void live_meter::start_over() {
  mark({});
  unsaved_.deaths.reset();  // the new state counts them anew
}

expiry_point live_meter::clocks() const {
  return store_.streams->with_state(
      [](const stream_state& state, const auto&) { return liveness(state).clocks(); });
}

void live_meter::follow() {
  constexpr int k_searches_max = 32;
  int searches = 0;
  for (death& lost : store_.streams->deaths_since(followed_)) {
    const bool has_offsets = lost.first_offset != 0 || lost.end_offset != UINT64_MAX;
    if (has_offsets && ++searches <= k_searches_max) narrow(lost);
    mark(lost);
  }
  if (const std::uint64_t end = files_.content().local_from; end != local_from_)
    mark({.from = std::exchange(local_from_, end), .end = end});
  const table_census::test is_due = [now = clocks()](const table_sums& some) {
    return some.due.is_reached(now);
  };
  for (std::size_t i = 0; (i = tables_.next(i, is_due)) < tables_.size(); ++i)
    tables_.edit(i).stale = true;
}

// Finds positions for its offsets by bisection, because a trim takes little of a long stream. Only
// a row proves a bound. A table without one just steers the search.
void live_meter::narrow(death& lost) const {
  const auto may_have = [&lost](const table_sums& some) {
    return some.streams.meets(lost.streams);
  };
  for (const std::uint64_t offset : {lost.first_offset + 1, lost.end_offset}) {
    std::size_t high = files_.tables().count_below(lost.end);
    for (std::size_t low = files_.index_of(lost.from); low < high;) {
      const std::size_t middle = (low + high) / 2;
      const std::size_t i = tables_.next(middle, may_have);
      std::vector<storage::run> first;
      if (i < high && !files_.tables()[i]->find(lost.streams.lowest, {}, 1, false, first)) return;
      if (!first.empty() && !first[0].is_gap()) {
        if (first[0].offset <= lost.first_offset) lost.from = std::max(lost.from, tables_[i].begin);
        if (first[0].offset >= lost.end_offset) lost.end = std::min(lost.end, tables_[i].begin);
      }
      if (i < high && (first.empty() || first[0].offset < offset)) {
        low = i + 1;
      } else {
        high = middle;
      }
    }
  }
}

void live_meter::mark(const death& lost) {
  const auto is_hit = [&lost](const table_sums& some) {
    return some.rows_end > lost.from && some.streams.meets(lost.streams);
  };
  const std::size_t end = files_.tables().count_below(lost.end);
  for (std::size_t i = 0; (i = tables_.next(i, is_hit)) < end; ++i)
    tables_.edit(i).stale = true;
}

bool live_meter::advance() {
  const streams_summary now = store_.streams->summary();
  follow();
  if (next_ == 0) {
    round_end_ = now.applied.next_position.value();
    count_ = {0, now.applied.next_position, now.applied_bytes};
  }
  std::uint64_t bytes = 0;
  for (auto i = files_.index_of(next_); (i = tables_.next(i, &table_sums::stale)) < tables_.size();
       ++i) {
    if (bytes >= applied_streams::k_checkpoint_bytes_max / 4) return true;
    next_ = tables_[i].end;
    if (tables_[i].damaged) continue;
    bytes += tables_[i].plain_bytes() + 64 * k_kib_bytes;
    if (measure(*files_.tables()[i])) continue;
    round_end_ = 0;
    count_.reset();
  }
  next_ = 0;
  measure_unsaved(now);
  measure_cap();
  return false;
}

// An entry that is applied during the scan is after `followed_`, so its deaths are not missed.
status live_meter::measure(storage::run_file& table, std::uint64_t read_bytes) {
  const expiry_point now = clocks();
  live_scan scan = store_.scan(table.begin, table.info.end);
  scrubber_.after_read(table, scan.finish(read_bytes));
  if (!scan.outcome()) return scan.outcome();
  table.live_bytes = scan.totals().live_bytes();
  table_facts facts = facts_of_table(table, scan.totals());
  facts.knows_spared = true;
  facts.stale = facts.damaged = !scrubber_.health(table);
  const log_index applied(now.at[expiry_point::entry]);
  facts.due = due_after(now, facts.due);
  tables_.edit(files_.tables().place_of(table)) = facts;
  notes_[table] = {applied};
  return {};
}

rewrite_choice live_meter::find_healed() {
  const streams_summary now = store_.streams->summary();
  for (std::size_t i = 0; (i = tables_.next(i, &table_sums::damaged)) < tables_.size(); ++i) {
    if (!tables_[i].stale) continue;
    storage::run_file& table = *files_.tables()[i];
    const expiry_point begun = clocks();
    live_scan rows = store_.scan(table.begin, table.info.end);
    static_cast<void>(rows.finish());  // only for when the damaged records may expire
    if (measure(table, k_mib_bytes)) return {i, i + 1};
    table_facts& facts = tables_.edit(i);  // it is tried again after a death in any stream
    facts.stale = false;
    facts.due = due_after(begun, rows.totals().due);
    facts.streams = stream_filter::all();
    live_scan shown = store_.scan(table.begin, table.info.end);
    shown.skip_kept();
    const bool is_intact = now.kept_removals > 0 && shown.finish(k_mib_bytes).ok();
    note& known = notes_[table];
    known.would_heal = known.had_live_damage && is_intact;
    known.had_live_damage |= !is_intact;
  }
  return {};
}

void live_meter::assume_live(const checkpoint& taken) {
  if (taken.live_at_deaths != store_.streams->summary().deaths) return;
  const std::size_t first = tables_.size() - taken.tables.size();
  for (std::size_t i = 0; i < taken.tables.size(); ++i) {
    const storage::run_file& table = *files_.tables()[first + i];
    CAIRN_CHECK(table.begin == taken.tables[i].info.begin, "{} is of another checkpoint",
                table.path);
    CAIRN_CHECK(table.live_bytes == table.info.run_bytes, "{} has dead records", table.path);
    if (table.begin < files_.content().local_from) continue;
    tables_.edit(first + i) =
        facts_of_table(table, {.unspared = {table.info.run_bytes, taken.tables[i].table->size()},
                               .streams = taken.streams});
  }
}

bool live_meter::is_current(std::size_t table) const {
  return !tables_[table].stale &&
         (!tables_[table].can_expire || notes_[*files_.tables()[table]].measured_at >= followed_);
}

std::string live_meter::audit() {
  follow();
  for (std::size_t i = 0; i < tables_.size(); ++i) {
    const table_facts& known = tables_[i];
    if (known.stale || known.damaged) continue;
    live_scan scan = store_.scan(known.begin, known.end);
    if (!scan.finish()) continue;
    const std::uint64_t undo_bytes = usage_on_disk(scan.totals(), known.capped_bytes()).undo_bytes;
    if (scan.totals().live_bytes() < known.live_bytes || undo_bytes > known.used.undo_bytes)
      return fmt::format(
          "{} has {} live bytes, of which {} are only kept; the meter says {} and {}", known.name(),
          scan.totals().live_bytes(), undo_bytes, known.live_bytes, known.used.undo_bytes);
  }
  return {};
}

bool live_meter::is_idle() const {
  const streams_summary now = store_.streams->summary();
  return unsaved_.holds(now) && followed_ == now.applied.entry.index &&
         local_from_ == files_.content().local_from && !tables_.total().stale &&
         (capped_at_ == version_at(now.applied) || !above_cap());
}

disk_usage live_meter::used() const {
  disk_usage all = tables_.total().used;
  if (unsaved_from_ >= files_.saved().next_position.value())
    all.add(usage_on_disk(unsaved_.totals, unsaved_.totals.live_bytes()));
  return all;
}

// Only for reports and undo_room: these runs cannot be cleaned before their checkpoint.
void live_meter::measure_unsaved(const streams_summary& now) {
  const applied_point& saved = files_.saved();
  const bool is_partly_saved =
      unsaved_from_ < saved.next_position.value() && unsaved_.applied > saved.entry.index;
  if (unsaved_.holds(now) && !is_partly_saved) return;
  const std::uint64_t begin = store_.streams->tables()->recent.front()->begin;
  live_scan scan = store_.scan(begin, now.applied.next_position.value());
  if (!scan.finish()) return;
  unsaved_from_ = begin;
  unsaved_ = {now.deaths, now.applied.entry.index, scan.totals()};
  store_.streams->set_unsaved_dead(static_cast<double>(scan.totals().dead_bytes()) /
                                   std::max(static_cast<double>(scan.totals().stored_bytes), 1.0));
}

// Allows for the entries after the checkpoint, and for the log's padding.
bool live_meter::above_cap() const {
  if (store_.settings.retention_bytes == 0) return false;
  return 2 * store_.file_bytes_max() + files_.tables().disk_bytes() >
         store_.settings.retention_bytes;
}

live_meter::cap_version live_meter::version_at(const applied_point& applied) const {
  return {applied.entry.index.value(), files_.changes().tables, store_.settings.retention_bytes,
          store_.streams->settings_changes()};
}

// A table that is new, or was only assumed to be live, may have spared or kept runs.
void live_meter::find_spared() {
  const auto may_spare = [](const stream_state& state, const auto&) {
    return state.topics().spares_any() || state.transactions().was_used() ||
           state.compaction().any_may_have_gaps() || !state.kept().all().empty();
  };
  if (!store_.streams->with_state(may_spare)) return;
  for (std::size_t i = 0; (i = tables_.next(i, &table_sums::hides_spared)) < tables_.size(); ++i) {
    if (!measure(*files_.tables()[i])) tables_.edit(i).counted_bytes = 0;
  }
}

// Counts only records that existed when the round began, and were live at some time after that.
// Dead records stay dead, so the sum is never more than what was live at one moment.
void live_meter::measure_cap() {
  applied_streams& streams = *store_.streams;
  const std::uint64_t cap_bytes = store_.settings.retention_bytes;
  // Also far below the cap, because an undo asks how much is free.
  if (cap_bytes == 0) return streams.set_over_cap_below({}, cap_bytes);
  const applied_point applied = store_.applied();
  const cap_version version = version_at(applied);
  if (capped_at_ == version) return;
  const std::size_t i = files_.index_of(round_end_);
  std::uint64_t begin = i == 0 ? 0 : files_.tables()[i - 1]->info.end;
  std::uint64_t end = round_end_;
  live_scan newest = store_.scan(begin, end);
  if (!newest.finish()) return;
  std::uint64_t bytes = with_rows(newest.totals().unspared);  // in [begin, end)
  std::uint64_t later_bytes = 0;
  if (bytes <= cap_bytes) {
    find_spared();
    later_bytes = std::exchange(bytes, 0) + tables_.sum(0, i).counted_bytes;
  }
  if (count_) count_->bytes = later_bytes + bytes;
  for (std::size_t oldest = 0; later_bytes > cap_bytes; ++oldest) {
    oldest = tables_.next(oldest, [](const table_sums& some) { return some.counted_bytes > 0; });
    bytes = tables_[oldest].counted_bytes;
    later_bytes -= bytes;
    begin = tables_[oldest].begin;
    end = tables_[oldest].end;
  }
  std::uint64_t below = 0;
  if (later_bytes + bytes > cap_bytes) {
    const auto excess = static_cast<double>(later_bytes + bytes - cap_bytes);
    below = position_at(store_.scan(begin, end), excess / static_cast<double>(bytes)) + 1;
  }
  CAIRN_CHECK(later_bytes <= cap_bytes && below <= end + 1, "the cap would take too much");
  store_.out.retention_due |= below > streams.over_cap_below().value();
  streams.set_over_cap_below(record_offset(below), cap_bytes, count_);
  if (round_end_ == applied.next_position.value()) capped_at_ = version;
}

}  // namespace cairn::actors
