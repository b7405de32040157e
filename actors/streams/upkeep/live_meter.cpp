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

}  // namespace

bool live_meter::advance() {
  const streams_summary now = store_.streams->summary();
  if (next_ == 0) round_end_ = now.applied.next_position.value();
  std::uint64_t bytes = 0;
  for (const auto& table : files_.tables().slice(files_.index_of(next_), files_.tables().size())) {
    if (bytes >= applied_streams::k_checkpoint_bytes_max / 4) return true;
    next_ = table->info.end;
    if (is_current(*table, now) || !scrubber_.health(*table)) continue;
    bytes += table->info.plain_bytes() + 64 * k_kib_bytes;
    if (!measure(*table)) round_end_ = 0;
  }
  next_ = 0;
  measure_unsaved(now);
  measure_cap();
  return false;
}

status live_meter::measure(storage::run_file& table, std::uint64_t read_bytes) {
  const streams_summary now = store_.streams->summary();
  live_scan scan = store_.scan(table.begin, table.info.end);
  scrubber_.after_read(table, scan.finish(read_bytes));
  if (!scan.outcome()) return scan.outcome();
  table.live_bytes = scan.totals().live_bytes();
  notes_[table] = {now.deaths, now.applied.entry.index, files_.content().local_from, scan.totals(),
                   true};
  return {};
}

rewrite_choice live_meter::find_healed() {
  const streams_summary now = store_.streams->summary();
  for (std::size_t i = 0; i < files_.tables().size(); ++i) {
    storage::run_file& table = *files_.tables()[i];
    if (scrubber_.health(table) || is_current(table, now)) continue;
    if (measure(table, k_mib_bytes)) return {i, i + 1};
    const bool had_live_damage = notes_[table].had_live_damage;
    notes_[table] = {now.deaths, {}, files_.content().local_from, notes_[table].totals};
    notes_[table].met_damage = true;
    live_scan shown = store_.scan(table.begin, table.info.end);
    shown.skip_kept();
    const bool is_intact = now.kept_removals > 0 && shown.finish(k_mib_bytes).ok();
    notes_[table].had_live_damage = had_live_damage || !is_intact;
    notes_[table].would_heal = had_live_damage && is_intact;
  }
  return {};
}

void live_meter::assume_live(const storage::run_file& table, std::uint64_t runs,
                             std::uint64_t deaths) {
  CAIRN_CHECK(table.live_bytes == table.info.run_bytes, "{} has dead records", table.path);
  notes_[table] = {deaths, {}, 0, {.unspared = {table.info.run_bytes, runs}}};
}

bool live_meter::is_current(const storage::run_file& table, const streams_summary& now) const {
  const measurement& last = notes_[table];
  const bool damaged = !scrubber_.health(table);
  if (!damaged && table.live_bytes == 0) return true;
  return last.holds(now) && last.met_damage == damaged &&
         files_.content().local_from <= std::max(last.local_from, table.begin);
}

bool live_meter::is_idle() const {
  const streams_summary now = store_.streams->summary();
  const auto is_done = [&](const auto& t) { return is_current(*t, now); };
  return unsaved_.holds(now) && std::ranges::all_of(files_.tables(), is_done) &&
         (capped_at_ == version_at(now.applied) || !above_cap());
}

table_facts live_meter::facts_of(const storage::run_file& table) const {
  const live_totals& live = notes_[table].totals;
  return {table.info, table.live_bytes, table.dead_bytes(), live.spared.runs + live.unspared.runs,
          !scrubber_.health(table)};
}

live_meter::usage live_meter::used() const {
  usage all;
  const auto add = [&all](const live_totals& live, std::uint64_t disk_bytes) {
    const double factor =
        static_cast<double>(disk_bytes) / std::max(static_cast<double>(live.live_bytes()), 1.0);
    const auto on_disk = [factor](std::uint64_t bytes) {
      return static_cast<std::uint64_t>(factor * static_cast<double>(bytes));
    };
    all.unspared_bytes += on_disk(live.unspared.bytes);
    all.undo_bytes += on_disk(live.undo_bytes);
    all.capped_undo_bytes += on_disk(live.capped_undo_bytes);
    all.imported_bytes += on_disk(live.imported_bytes);
  };
  if (unsaved_from_ >= files_.saved().next_position.value())
    add(unsaved_.totals, unsaved_.totals.live_bytes());
  for (const auto& table : files_.tables())
    add(notes_[*table].totals, facts_of(*table).capped_bytes());
  return all;
}

// Only for reports: these runs cannot be cleaned before their checkpoint.
void live_meter::measure_unsaved(const streams_summary& now) {
  if (unsaved_.holds(now)) return;
  const std::uint64_t begin = store_.streams->tables()->recent.back()->begin;
  live_scan scan = store_.scan(begin, now.applied.next_position.value());
  if (!scan.finish()) return;
  unsaved_from_ = begin;
  unsaved_ = {now.deaths, now.applied.entry.index, 0, scan.totals()};
  store_.streams->set_unsaved_dead(static_cast<double>(scan.totals().dead_bytes()) /
                                   std::max(static_cast<double>(scan.totals().stored_bytes), 1.0));
}

// Allows for the entries after the checkpoint, and for the log's padding.
bool live_meter::above_cap() const {
  if (store_.settings.retention_bytes == 0) return false;
  std::uint64_t bytes = 2 * store_.file_bytes_max();
  for (const auto& table : files_.tables())
    bytes += table->info.disk_bytes();
  return bytes > store_.settings.retention_bytes;
}

live_meter::cap_version live_meter::version_at(const applied_point& applied) const {
  return {applied.entry.index.value(), files_.changes().tables, store_.settings.retention_bytes,
          store_.streams->settings_changes()};
}

// Leaves out spared runs. In doubt it counts too little, so that they cost no other stream a
// record.
std::uint64_t live_meter::counted_bytes(storage::run_file& table) {
  const measurement& last = notes_[table];
  if (!scrubber_.health(table)) return 0;
  const auto may_spare = [](const stream_state& state, const auto&) {
    return state.topics().spares_any() || state.transactions().was_used() ||
           state.compaction().any_may_have_gaps();
  };
  if (!last.knows_spared && store_.streams->with_state(may_spare) && !measure(table)) return 0;
  const std::uint64_t bytes = facts_of(table).capped_bytes();
  const std::uint64_t spared = with_rows(last.totals.spared);
  if (spared == 0) return bytes;
  return std::min(with_rows(last.totals.unspared), bytes - std::min(bytes, spared));
}

// Counts only records that existed when the round began, and were live at some time after that.
// Dead records stay dead, so the sum is never more than what was live at one moment.
void live_meter::measure_cap() {
  applied_streams& streams = *store_.streams;
  const std::uint64_t cap_bytes = store_.settings.retention_bytes;
  if (!above_cap()) return streams.set_over_cap_below({}, cap_bytes);
  const applied_point applied = store_.applied();
  const cap_version version = version_at(applied);
  if (capped_at_ == version) return;
  std::size_t i = files_.index_of(round_end_);
  std::uint64_t begin = i == 0 ? 0 : files_.tables()[i - 1]->info.end;
  std::uint64_t end = round_end_;
  live_scan newest = store_.scan(begin, end);
  if (!newest.finish()) return;
  std::uint64_t bytes = with_rows(newest.totals().unspared);  // in [begin, end)
  std::uint64_t later_bytes = 0;
  while (later_bytes + bytes <= cap_bytes && i > 0) {
    storage::run_file& older = *files_.tables()[--i];
    later_bytes += std::exchange(bytes, counted_bytes(older));
    end = std::exchange(begin, older.begin);
  }
  std::uint64_t below = 0;
  if (later_bytes + bytes > cap_bytes) {
    const auto excess = static_cast<double>(later_bytes + bytes - cap_bytes);
    below = position_at(store_.scan(begin, end), excess / static_cast<double>(bytes)) + 1;
  }
  CAIRN_CHECK(later_bytes <= cap_bytes && below <= end + 1, "the cap would take too much");
  store_.out.retention_due |= below > streams.over_cap_below().value();
  streams.set_over_cap_below(record_offset(below), cap_bytes);
  if (round_end_ == applied.next_position.value()) capped_at_ = version;
}

}  // namespace cairn::actors
