// Reclaims disk space. The log can only drop its oldest segments, so their live records are first
// moved to cleaned segments. A cleaned segment is rewritten when enough of its records are dead.
#include "actors/streams/stream_store.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

/// Keeps the disk below 1 / (1 - 0.3) = 1.43 times the live data.
bool worth_cleaning(std::uint64_t dead_bytes, std::uint64_t disk_bytes) {
  return 10 * dead_bytes >= 3 * disk_bytes;
}

std::uint64_t kept_bytes(const storage::run_file& table) {
  return table.info.disk_bytes() - table.dead_bytes();
}

/// The same without compression. It bounds the time and memory of a rewrite.
std::uint64_t kept_plain_bytes(const storage::run_file& table) {
  if (!table.info.compressed()) return kept_bytes(table);
  const double share =
      static_cast<double>(table.live_bytes) / static_cast<double>(table.info.run_bytes);
  return static_cast<std::uint64_t>(share * static_cast<double>(table.info.plain_bytes()));
}

/// The position of the run that completes this share of the bytes that the cap counts in
/// [begin, end), or `begin`.
std::uint64_t position_at(const stream_reader& reader, std::uint64_t begin, std::uint64_t end,
                          double share) {
  std::map<std::uint64_t, std::uint64_t> positions;  // by the bytes up to and including their run
  std::uint64_t bytes = 0;
  for (std::uint64_t from = begin; from < end;) {
    const auto live = reader.read_live(from, end, 0);
    if (!live) return begin;
    for (std::size_t i = 0; i < live->runs.size(); ++i) {
      const storage::run& r = live->runs[i];
      if (!live->spared[i]) positions.emplace_hint(positions.end(), bytes += r.size, r.position);
    }
    from = live->next;
  }
  const auto found =
      positions.lower_bound(static_cast<std::uint64_t>(share * static_cast<double>(bytes)));
  return found == positions.end() ? begin : found->second;
}

}  // namespace

status stream_store::clean() {
  constexpr std::uint64_t k_rest_ns = 1'000'000'000;
  const std::uint64_t begun_ns = now_ns();
  clean_at_ns_ = begun_ns + k_rest_ns;
  const bool more = measure_next();
  const std::uint64_t measured_ns = now_ns();
  auto range = choose_damaged();
  if (range.first == range.second) range = choose_cleaned();
  bool only_old = false;
  if (range.first == range.second) {
    range = choose_in_log();
    if (range.first == range.second && !trim_waits_) log_hold_.work_is_done();
    if (range.first < range.second && keeps_log()) range = {};
    only_old = range.first == range.second && !trim_waits_;
    if (only_old) range = choose_old();
  }
  if (range.first < range.second) {
    if (auto done = rewrite(range.first, range.second); !done) return done;
  } else if (!more) {
    clean_at_ns_ = measured_ns + std::max(k_rest_ns, 20 * (measured_ns - begun_ns));
    return {};
  }
  // Clean at most a fifth of the time, much of which is spent waiting for the disk. Use a twentieth
  // while there is nothing to gain, and the cap does not wait for the result. Compression keeps a
  // core busy, so it gets a tenth.
  const bool idle = range.first == range.second;
  const std::uint64_t factor = idle               ? (above_cap() ? 4 : 20)
                               : short_of_space() ? 0
                               : only_old         ? 9
                                                  : 4;
  clean_at_ns_ = now_ns() + std::min(factor * (now_ns() - begun_ns), 5 * k_rest_ns);
  return {};
}

// True if clean() would measure or rewrite something.
bool stream_store::cleaning_is_due() const {
  const streams_summary now = streams_->summary();
  const auto is_measured = [&](const auto& table) {
    const auto found = facts_.find(table->info.number);
    if (found == facts_.end()) return false;
    const table_facts& facts = found->second;
    if (facts.damage) return facts.removals == now.removals;
    return facts.is_current(now) || table->live_bytes == 0;
  };
  if (!unsaved_facts_.is_current(now) || !std::ranges::all_of(manifest_.tables, is_measured))
    return true;
  if (capped_at_ != now.applied.entry.index && above_cap()) return true;
  const auto any = [](const auto& range) { return range.first < range.second; };
  return any(choose_cleaned()) || any(choose_in_log()) || any(choose_old());
}

// Measures only tables whose runs may have died since they were last measured. False at the end of
// a round.
bool stream_store::measure_next() {
  const streams_summary now = streams_->summary();
  if (next_measured_ == 0) round_end_ = now.applied.next_position.value();
  for (std::uint64_t bytes = 0; next_measured_ < manifest_.tables.size(); ++next_measured_) {
    if (bytes >= applied_streams::k_checkpoint_bytes_max / 4) return true;
    storage::run_file& table = *manifest_.tables[next_measured_];
    const table_facts& facts = facts_[table.info.number];
    if (facts.is_current(now) || facts.damage || table.live_bytes == 0) continue;
    bytes += table.info.plain_bytes() + 64 * k_kib_bytes;
    if (!measure_at(table, now)) round_end_ = 0;
  }
  next_measured_ = 0;
  measure_unsaved(now);
  measure_cap();
  return false;
}

// What a table counts against the cap: its size if it is all live, or else what cleaning leaves.
// That is not known for a compressed one, so assume that its dead records did not shrink at all.
std::uint64_t stream_store::capped_bytes(const storage::run_file& table) const {
  if (const storage::run_file_info& info = table.info; info.compressed()) {
    const std::uint64_t dead_bytes = std::min(info.file_bytes, info.run_bytes - table.live_bytes);
    return std::min(kept_bytes(table), info.file_bytes - dead_bytes);
  }
  const auto facts = facts_.find(table.info.number);
  if (facts == facts_.end()) return kept_bytes(table);
  if (table.info.cleaned || table.live_bytes == table.info.run_bytes) return kept_bytes(table);
  return std::min(kept_bytes(table), table.live_bytes + k_row_bytes_min * facts->second.live_runs);
}

std::uint64_t stream_store::unspared_bytes(const live_runs& live) {
  const auto runs = static_cast<std::uint64_t>(std::ranges::count(live.spared, false));
  return live.live_bytes - live.spared_bytes + k_row_bytes_min * runs;
}

// capped_bytes() without spared topics. In doubt it counts too little, so that they cost no other
// stream a record.
std::uint64_t stream_store::counted_bytes(storage::run_file& table) {
  const table_facts& facts = facts_[table.info.number];
  if (facts.damage) return 0;
  if (!facts.unspared_bytes && streams_->summary().spares_topics && !measure(table, 0)) return 0;
  const std::uint64_t bytes = capped_bytes(table);
  if (facts.spared_bytes == 0) return bytes;
  return std::min(facts.unspared_bytes.value_or(0), bytes - std::min(bytes, facts.spared_bytes));
}

// Allows for the entries after the checkpoint, and for the log's padding.
bool stream_store::above_cap() const {
  if (settings_.retention_bytes == 0) return false;
  std::uint64_t bytes =
      2 * std::min(config_.segment_bytes, applied_streams::k_checkpoint_bytes_max);
  for (const auto& table : manifest_.tables)
    bytes += table->info.disk_bytes();
  return bytes > settings_.retention_bytes;
}

// The cap takes no live records for the sake of dead ones, so the cleaner has to keep it.
bool stream_store::dead_above_cap() const {
  if (settings_.retention_bytes == 0) return false;
  std::uint64_t disk_bytes = 0;
  std::uint64_t live_bytes = 0;
  for (const auto& table : manifest_.tables) {
    disk_bytes += table->info.disk_bytes();
    live_bytes += capped_bytes(*table);
  }
  return disk_bytes > settings_.retention_bytes && 10 * live_bytes <= 9 * disk_bytes;
}

// Counts only records that existed when the round began, and were live at some time after that.
// Dead records stay dead, so the sum is never more than what was live at one moment.
void stream_store::measure_cap() {
  const applied_point applied = streams_->summary().applied;
  if (!above_cap()) return streams_->set_over_cap_below({}, settings_.retention_bytes);
  if (capped_at_ == applied.entry.index) return;
  auto table = std::ranges::partition_point(
      manifest_.tables, [this](const auto& t) { return t->info.end <= round_end_; });
  std::uint64_t begin = table == manifest_.tables.begin() ? 0 : (*std::prev(table))->info.end;
  std::uint64_t bytes = 0;
  for (std::uint64_t from = begin; from < round_end_;) {
    const auto live = reader_.read_live(from, round_end_, 0);
    if (!live) return;
    bytes += unspared_bytes(*live);
    from = live->next;
  }
  std::uint64_t end = round_end_;
  std::uint64_t later_bytes = 0;  // from `end` on
  while (later_bytes + bytes <= settings_.retention_bytes && table != manifest_.tables.begin()) {
    storage::run_file& older = **--table;
    later_bytes += std::exchange(bytes, counted_bytes(older));
    end = std::exchange(begin, older.begin);
  }
  std::uint64_t below = 0;
  if (later_bytes + bytes > settings_.retention_bytes) {
    const auto excess = static_cast<double>(later_bytes + bytes - settings_.retention_bytes);
    below = position_at(reader_, begin, end, excess / static_cast<double>(bytes)) + 1;
  }
  out_.retention_due |= below > streams_->over_cap_below().value();
  streams_->set_over_cap_below(record_offset(below), settings_.retention_bytes);
  if (round_end_ == applied.next_position.value()) capped_at_ = applied.entry.index;
}

// Only for reports: these runs cannot be cleaned before their checkpoint.
void stream_store::measure_unsaved(const streams_summary& now) {
  if (unsaved_facts_.is_current(now)) return;
  unsaved_facts_ = {now.removals, now.applied.entry.index};
  const std::uint64_t end = now.applied.next_position.value();
  double dead_bytes = 0;
  double live_bytes = 0;
  for (std::uint64_t from = streams_->tables()->recent.back()->begin; from < end;) {
    const auto live = reader_.read_live(from, end, 0);
    if (!live) return;
    live_bytes += static_cast<double>(live->live_bytes);
    dead_bytes += static_cast<double>(live->dead_bytes);
    unsaved_facts_.can_expire |= live->can_expire;
    from = live->next;
  }
  streams_->set_unsaved_dead(dead_bytes / std::max(dead_bytes + live_bytes, 1.0));
}

// With `read_bytes`, it also verifies the live records.
status stream_store::measure(storage::run_file& table, std::uint64_t read_bytes) {
  std::uint64_t live_bytes = 0;
  std::uint64_t live_count = 0;
  std::uint64_t unspared = 0;
  bool can_expire = false;
  for (std::uint64_t from = table.begin; from < table.info.end;) {
    const auto live = reader_.read_live(from, table.info.end, read_bytes);
    if (!live) {
      table_is_damaged(table, live.error());
      return live.error();
    }
    live_bytes += live->live_bytes;
    live_count += live->runs.size();
    unspared += unspared_bytes(*live);
    can_expire = can_expire || live->can_expire;
    from = live->next;
  }
  table.live_bytes = live_bytes;
  table_facts& facts = facts_[table.info.number];
  facts.can_expire = can_expire;
  facts.live_runs = live_count;
  facts.unspared_bytes = unspared;
  facts.spared_bytes = live_bytes + k_row_bytes_min * live_count - unspared;
  return {};
}

// `now` must be from before the call.
status stream_store::measure_at(storage::run_file& table, const streams_summary& now) {
  if (auto measured = measure(table, 0); !measured) return measured;
  facts_[table.info.number].removals = now.removals;
  facts_[table.info.number].applied = now.applied.entry.index;
  return {};
}

// Returns the end of the range of tables, starting at `first`, whose live records fill one segment.
// Includes at least one table, unless that one is damaged.
std::size_t stream_store::fill_segment(std::size_t first, std::size_t end) const {
  const std::uint64_t limit =
      short_of_space() ? 0
                       : std::min(config_.segment_bytes, applied_streams::k_checkpoint_bytes_max);
  std::uint64_t bytes = 0;
  std::uint64_t oldest_ms = 0;  // of the tables with records that are still to expire
  for (std::size_t i = first; i < end; ++i) {
    const storage::run_file& table = *manifest_.tables[i];
    if (table.live_bytes > 0 && span_ms() != 0 && table.info.end > saved_.first_position.value()) {
      if (oldest_ms != 0 && table.info.last_ms > oldest_ms + span_ms()) return i;
      if (oldest_ms == 0) oldest_ms = table.info.first_ms;
    }
    const auto facts = facts_.find(table.info.number);
    if ((facts != facts_.end() && facts->second.damage) ||
        (bytes > 0 && bytes + kept_plain_bytes(table) > limit))
      return i;
    bytes += kept_plain_bytes(table);
  }
  return end;
}

// The damaged segment is sure to end within two segment sizes.
void stream_store::evacuate(record_offset position) {
  static_cast<void>(repair(position));
  std::uint64_t end = streams_->summary().applied.next_position.value();
  std::uint64_t bytes = 0;
  for (const auto& table : manifest_.tables) {
    if (table->begin > position.value()) bytes += table->info.log_bytes;
    if (bytes >= 2 * config_.segment_bytes) end = std::min(end, table->info.end);
  }
  evacuate_to_ = std::max(evacuate_to_, end);
}

// Chooses tables to move out of the log. It chooses none in a log without dead records, and few
// in one whose oldest records die first.
std::pair<std::size_t, std::size_t> stream_store::choose_in_log() const {
  const std::size_t first = cleaned_count();
  std::size_t end = first;
  std::uint64_t disk_bytes = 0;
  std::uint64_t dead_bytes = 0;
  const bool capped = dead_above_cap();
  const bool urgent = capped || short_of_space();
  for (std::size_t i = first; i < manifest_.tables.size(); ++i) {
    const storage::run_file& table = *manifest_.tables[i];
    if (table.live_bytes > 0 && end == i && end > first && dead_bytes == disk_bytes) break;
    disk_bytes += table.info.disk_bytes();
    const std::uint64_t dead =
        capped ? table.info.disk_bytes() - capped_bytes(table) : table.dead_bytes();
    dead_bytes += dead;
    const bool gains = urgent ? 10 * dead >= table.info.disk_bytes()
                              : worth_cleaning(dead_bytes, disk_bytes) &&
                                    worth_cleaning(dead, table.info.disk_bytes());
    if (gains && dead_bytes >= config_.segment_bytes / (dead_bytes == disk_bytes ? 2 : 1))
      end = i + 1;
  }
  if (first < manifest_.tables.size() && cleaned_end() < evacuate_to_ &&
      counts().damaged_files == 0)
    end = std::max(end, first + 1);
  if (end > first || saved_.dead_below == saved_.first_position)
    return {first, fill_segment(first, end)};
  // The log can drop its expired segments only after the spared topics have left them.
  while (end < manifest_.tables.size() &&
         manifest_.tables[end]->info.end <= saved_.first_position.value())
    ++end;
  end = fill_segment(first, end);
  return {first, has_room_to_rewrite(first, end) ? end : first};
}

// Chooses a damaged table that no member has repaired. It can be rewritten if no live record is
// affected.
std::pair<std::size_t, std::size_t> stream_store::choose_damaged() {
  const std::uint64_t removals = streams_->summary().removals;
  for (std::size_t i = 0; i < manifest_.tables.size(); ++i) {
    table_facts& facts = facts_[manifest_.tables[i]->info.number];
    if (!facts.damage || facts.removals == removals) continue;
    if (measure(*manifest_.tables[i], k_mib_bytes)) return {i, i + 1};
    facts.removals = removals;
  }
  return {};
}

// Chooses the cleaned segment with the most dead bytes, or small neighbours to merge.
std::pair<std::size_t, std::size_t> stream_store::choose_cleaned() const {
  const run_files& tables = manifest_.tables;
  const std::size_t count = cleaned_count();
  const std::uint64_t small_bytes =
      std::min(config_.segment_bytes, applied_streams::k_checkpoint_bytes_max) / 4;
  const bool capped = dead_above_cap();
  const std::uint64_t urgency = capped || short_of_space() ? 3 : 1;
  std::pair<std::size_t, std::size_t> best;
  std::uint64_t most = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint64_t dead_bytes =
        capped ? tables[i]->info.file_bytes - capped_bytes(*tables[i]) : tables[i]->dead_bytes();
    if (dead_bytes > most && worth_cleaning(urgency * dead_bytes, tables[i]->info.file_bytes) &&
        fill_segment(i, i + 1) > i) {
      best = {i, i + 1};
      most = dead_bytes;
    }
    // Merge only if the older one is not much larger, so that no record is copied often.
    const bool merges = most == 0 && i + 1 < count &&
                        tables[i + 1]->info.plain_bytes() < small_bytes &&
                        tables[i]->info.plain_bytes() <= 2 * tables[i + 1]->info.plain_bytes();
    if (merges && fill_segment(i, i + 2) == i + 2) best = {i, i + 2};
  }
  return best;
}

bool stream_store::has_room_to_rewrite(std::size_t first, std::size_t end) const {
  std::uint64_t bytes = 0;
  for (const auto& table : std::span(manifest_.tables).subspan(first, end - first))
    bytes += kept_bytes(*table);
  return bytes <= room_bytes();
}

status stream_store::rewrite(std::size_t first, std::size_t end) {
  const std::uint64_t begin = manifest_.tables[first]->begin;
  cleaned_writer to(files_, ++manifest_.last_number, begin, compresses(first, end));
  std::uint64_t disk_bytes = 0;
  for (const auto& table : std::span(manifest_.tables).subspan(first, end - first)) {
    disk_bytes += table->info.disk_bytes();
    for (std::uint64_t from = table->begin; from < table->info.end && table->live_bytes > 0;) {
      const auto live = reader_.read_live(from, table->info.end, k_mib_bytes);
      if (!live) {
        table_is_damaged(*table, live.error());
        return error{errc::unavailable, live.error().detail};
      }
      for (std::size_t i = planted(65) ? 1 : 0; i < live->runs.size(); ++i)
        to.add(live->runs[i], live->bytes[i].text());
      from = live->next;
    }
  }
  const auto made = to.finish(manifest_.tables[end - 1]->info.end);
  if (!made) return made.error();
  const storage::run_file_info& info = (*made)->info;
  counts_.rewritten_bytes += info.file_bytes;
  counts_.freed_bytes += disk_bytes - std::min(disk_bytes, info.file_bytes);
  if (disk_bytes > 0)
    tell(stream_event::kind::cleaned, fmt::format("{} positions {} to {}: kept {} of {} bytes",
                                                  info.compressed() ? "compressed" : "cleaned",
                                                  begin, info.end, info.file_bytes, disk_bytes));
  manifest_.whole_at = std::max(manifest_.whole_at, streams_->summary().applied.entry.index);
  replace_tables(first, end, {*made});
  if (next_measured_ > first) next_measured_ = std::max(next_measured_, end) - (end - first) + 1;
  return commit();
}

}  // namespace cairn::actors
