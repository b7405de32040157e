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

}  // namespace

status stream_store::clean() {
  constexpr std::uint64_t k_rest_ns = 1'000'000'000;
  const std::uint64_t begun_ns = now_ns();
  clean_at_ns_ = begun_ns + k_rest_ns;
  const bool more = measure_next();
  const std::uint64_t measured_ns = now_ns();
  auto range = choose_damaged();
  if (range.first == range.second) range = choose_cleaned();
  if (range.first == range.second && !keeps_log()) range = choose_in_log();
  if (range.first < range.second) {
    if (auto done = rewrite(range.first, range.second); !done) return done;
  } else if (!more) {
    clean_at_ns_ = measured_ns + std::max(k_rest_ns, 20 * (measured_ns - begun_ns));
    return {};
  }
  // Clean at most a fifth of the time, much of which is spent waiting for the disk. Use a twentieth
  // while there is nothing to gain.
  const std::uint64_t factor = range.first == range.second ? 20 : short_of_space() ? 0 : 4;
  clean_at_ns_ = now_ns() + std::min(factor * (now_ns() - begun_ns), 5 * k_rest_ns);
  return {};
}

// Measures only tables whose runs may have died since they were last measured. False at the end of
// a round.
bool stream_store::measure_next() {
  const streams_summary now = streams_->summary();
  for (std::uint64_t bytes = 0; next_measured_ < manifest_.tables.size(); ++next_measured_) {
    if (bytes >= applied_streams::k_checkpoint_bytes_max / 4) return true;
    storage::run_file& table = *manifest_.tables[next_measured_];
    table_facts& facts = facts_[table.info.number];
    if (facts.is_current(now) || facts.damage || table.live_bytes == 0) continue;
    bytes += table.info.disk_bytes() + 64 * k_kib_bytes;
    if (!measure(table, 0)) continue;
    facts.removals = now.removals;
    facts.applied = now.applied.entry.index;
  }
  next_measured_ = 0;
  measure_unsaved(now);
  return false;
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
  bool can_expire = false;
  for (std::uint64_t from = table.begin; from < table.info.end;) {
    const auto live = reader_.read_live(from, table.info.end, read_bytes);
    if (!live) {
      table_is_damaged(table, live.error());
      return live.error();
    }
    live_bytes += live->live_bytes;
    can_expire = can_expire || live->can_expire;
    from = live->next;
  }
  table.live_bytes = live_bytes;
  facts_[table.info.number].can_expire = can_expire;
  return {};
}

// Returns the end of the range of tables, starting at `first`, whose live records fill one segment.
// Includes at least one table, unless that one is damaged.
std::size_t stream_store::fill_segment(std::size_t first, std::size_t end) const {
  const std::uint64_t limit =
      short_of_space() ? 0
                       : std::min(config_.segment_bytes, applied_streams::k_checkpoint_bytes_max);
  std::uint64_t bytes = 0;
  for (std::size_t i = first; i < end; ++i) {
    const storage::run_file& table = *manifest_.tables[i];
    const auto facts = facts_.find(table.info.number);
    if ((facts != facts_.end() && facts->second.damage) ||
        (bytes > 0 && bytes + kept_bytes(table) > limit))
      return i;
    bytes += kept_bytes(table);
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

// Chooses tables to move out of the log. A log without dead records is never copied, and one whose
// oldest records die first is rarely copied.
std::pair<std::size_t, std::size_t> stream_store::choose_in_log() const {
  const std::size_t first = cleaned_count();
  std::size_t end = first;
  std::uint64_t disk_bytes = 0;
  std::uint64_t dead_bytes = 0;
  const bool urgent = short_of_space();
  for (std::size_t i = first; i < manifest_.tables.size(); ++i) {
    const storage::run_file& table = *manifest_.tables[i];
    if (table.live_bytes > 0 && end == i && end > first && dead_bytes == disk_bytes) break;
    disk_bytes += table.info.disk_bytes();
    dead_bytes += table.dead_bytes();
    const bool gains = urgent ? 10 * table.dead_bytes() >= table.info.disk_bytes()
                              : worth_cleaning(dead_bytes, disk_bytes) &&
                                    worth_cleaning(table.dead_bytes(), table.info.disk_bytes());
    if (gains && dead_bytes >= config_.segment_bytes / (dead_bytes == disk_bytes ? 2 : 1))
      end = i + 1;
  }
  if (first < manifest_.tables.size() && cleaned_end() < evacuate_to_ &&
      counts().damaged_files == 0)
    end = std::max(end, first + 1);
  return {first, fill_segment(first, end)};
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
  const std::uint64_t urgency = short_of_space() ? 3 : 1;
  std::pair<std::size_t, std::size_t> best;
  std::uint64_t most = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint64_t dead_bytes = tables[i]->dead_bytes();
    if (dead_bytes > most && worth_cleaning(urgency * dead_bytes, tables[i]->info.file_bytes) &&
        fill_segment(i, i + 1) > i) {
      best = {i, i + 1};
      most = dead_bytes;
    }
    // Merge only if the older one is not much larger, so that no record is copied often.
    const bool merges = most == 0 && i + 1 < count &&
                        tables[i + 1]->info.file_bytes < small_bytes &&
                        tables[i]->info.file_bytes <= 2 * tables[i + 1]->info.file_bytes;
    if (merges && fill_segment(i, i + 2) == i + 2) best = {i, i + 2};
  }
  return best;
}

status stream_store::rewrite(std::size_t first, std::size_t end) {
  const std::uint64_t begin = manifest_.tables[first]->begin;
  cleaned_writer to(files_, ++manifest_.last_number, begin);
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
    tell(stream_event::kind::cleaned, fmt::format("cleaned positions {} to {}: kept {} of {} bytes",
                                                  begin, info.end, info.file_bytes, disk_bytes));
  replace_tables(first, end, {*made});
  if (next_measured_ > first) next_measured_ = std::max(next_measured_, end) - (end - first) + 1;
  return commit();
}

}  // namespace cairn::actors
