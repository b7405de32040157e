#include "actors/streams/upkeep/rewrite_choice.hpp"

namespace cairn::actors {
namespace {

/// More than a checkpoint is normally late.
constexpr std::uint64_t k_checkpoint_delay_ms = 60'000;
/// Tables are joined only up to this many rows. Bytes do not bound them, because the estimate of
/// what is kept takes the live records to be as large as the dead ones.
constexpr std::uint64_t k_joined_rows_max = 512 * 1024;

/// What is kept, without compression. It bounds the time and memory of a rewrite.
std::uint64_t kept_plain_bytes(const table_facts& table) {
  if (!table.compressed()) return table.kept_bytes();
  const double share = static_cast<double>(table.live_bytes) / static_cast<double>(table.run_bytes);
  return static_cast<std::uint64_t>(share * static_cast<double>(table.plain_bytes()));
}

/// An upper bound if the table has not been measured.
std::uint64_t kept_rows(const table_facts& table) {
  if (table.live_bytes == 0) return 0;
  if (table.live_runs != 0) return table.live_runs;
  if (table.compressed()) return table.run_count;
  return (table.file_bytes - std::min(table.file_bytes, table.table_at())) / k_row_bytes_min;
}

}  // namespace

// For a compressed table, assume that its dead records did not shrink at all.
std::uint64_t table_facts::capped_bytes() const {
  if (compressed())
    return std::min(kept_bytes(), file_bytes - std::min(file_bytes, run_bytes - live_bytes));
  if (cleaned || live_bytes == run_bytes) return kept_bytes();
  return std::min(kept_bytes(), live_bytes + k_row_bytes_min * live_runs);
}

rewrite_choice table_layout::choose(bool frees_log) const {
  rewrite_choice best = choose_cleaned();
  if (!best && frees_log) best = choose_in_log();
  if (!best) best = choose_old();
  CAIRN_CHECK(!best || best.first == in_log || tables[best.first].cleaned,
              "the log cannot drop those tables");
  for (std::size_t i = best.first; i < best.end; ++i)
    CAIRN_CHECK(!tables[i].damaged, "the chosen table {} is damaged", i);
  return best;
}

rewrite_choice table_layout::one_segment(rewrite_choice of) const {
  CAIRN_CHECK(of.first <= of.end && of.end <= tables.size(), "there are no such tables");
  const std::uint64_t limit = space.is_short ? 0 : file_bytes_max;
  std::uint64_t bytes = 0;
  std::uint64_t rows = 0;
  std::uint64_t oldest_ms = 0;  // of the tables with records that are still to expire
  for (const std::size_t end = std::exchange(of.end, of.first); of.end < end; ++of.end) {
    const table_facts& table = tables[of.end];
    if (table.live_bytes > 0 && span_ms != 0 && table.end > expired_to) {
      if (oldest_ms != 0 && table.last_ms > oldest_ms + span_ms) break;
      if (oldest_ms == 0) oldest_ms = table.first_ms;
    }
    if (table.damaged || (bytes > 0 && bytes + kept_plain_bytes(table) > limit)) break;
    if (rows > 0 && rows + kept_rows(table) > k_joined_rows_max) break;
    bytes += kept_plain_bytes(table);
    rows += kept_rows(table);
  }
  return of;
}

rewrite_choice table_layout::if_room(rewrite_choice of) const {
  of = one_segment(of);
  std::uint64_t bytes = 0;
  for (std::size_t i = of.first; i < of.end; ++i)
    bytes += tables[i].kept_bytes();
  return bytes <= space.room_bytes ? of : rewrite_choice{of.first, of.first};
}

// What is compressed stays so whatever the settings say, because it may not fit otherwise.
bool table_layout::compresses(const rewrite_choice& choice) const {
  const auto chosen = std::span(tables).subspan(choice.first, choice.end - choice.first);
  return std::ranges::any_of(chosen, &table_facts::compressed) ||
         std::ranges::all_of(chosen, [this](const auto& table) { return table.last_ms <= old_ms; });
}

bool table_layout::dead_above_cap() const {
  std::uint64_t disk_bytes = 0;
  std::uint64_t live_bytes = 0;
  for (const table_facts& table : tables) {
    disk_bytes += table.disk_bytes();
    live_bytes += table.capped_bytes();
  }
  return cap_bytes != 0 && disk_bytes > cap_bytes && 10 * live_bytes <= 9 * disk_bytes;
}

// Chooses the cleaned segment with the most dead bytes, or small neighbours to merge.
rewrite_choice table_layout::choose_cleaned() const {
  const bool capped = dead_above_cap();
  const std::uint64_t urgency = capped || space.is_short ? 3 : 1;
  rewrite_choice best;
  std::uint64_t most = 0;
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const table_facts& table = tables[i];
    if (!table.cleaned) continue;
    const std::uint64_t dead = capped ? table.file_bytes - table.capped_bytes() : table.dead_bytes;
    if (dead > most && worth_rewriting(urgency * dead, table.file_bytes) && !table.damaged) {
      best = {i, i + 1};
      most = dead;
    }
    // Merge only if the older one is not much larger, so that no record is copied often.
    const bool merges = most == 0 && i + 1 < tables.size() && tables[i + 1].cleaned &&
                        tables[i + 1].plain_bytes() < file_bytes_max / 4 &&
                        table.plain_bytes() <= 2 * tables[i + 1].plain_bytes();
    if (merges && one_segment({i, i + 2}).end == i + 2) best = {i, i + 2};
  }
  return best;
}

// Chooses none in a log without dead records, and few in one whose oldest records die first.
rewrite_choice table_layout::choose_in_log() const {
  rewrite_choice all{in_log, in_log, rewrite_choice::aim::free_log};
  std::uint64_t disk_bytes = 0;
  std::uint64_t dead_bytes = 0;
  const bool capped = dead_above_cap();
  for (std::size_t i = in_log; i < tables.size(); ++i) {
    const table_facts& table = tables[i];
    if (table.live_bytes > 0 && all && all.end == i && dead_bytes == disk_bytes) break;
    const std::uint64_t size = table.disk_bytes();
    const std::uint64_t dead = capped ? size - table.capped_bytes() : table.dead_bytes;
    disk_bytes += size;
    dead_bytes += dead;
    const bool gains = capped || space.is_short
                           ? 10 * dead >= size
                           : worth_rewriting(dead_bytes, disk_bytes) && worth_rewriting(dead, size);
    if (gains && dead_bytes >= segment_bytes / (dead_bytes == disk_bytes ? 2 : 1)) all.end = i + 1;
  }
  if (!all && in_log < tables.size() && tables[in_log].begin < damaged_to &&
      std::ranges::none_of(tables, &table_facts::damaged))
    ++all.end;
  if (all || dead_to == expired_to) return one_segment(all);
  // The log can drop its expired segments only after the spared topics have left them.
  while (all.end < tables.size() && tables[all.end].end <= expired_to)
    ++all.end;
  return if_room(all);
}

// The oldest records go first. A table that lies wholly in the active segment stays, because the
// log could not drop its records.
rewrite_choice table_layout::choose_old() const {
  if (!old_ms) return {};
  rewrite_choice all{in_log, in_log, rewrite_choice::aim::compress};
  for (std::size_t i = 0; i < in_log; ++i) {
    if (tables[i].compressed() || tables[i].run_bytes == 0 || tables[i].last_ms > *old_ms) continue;
    if (const rewrite_choice one = if_room({i, i + 1, all.why})) return one;
  }
  for (std::size_t i = in_log; i < tables.size() && tables[i].begin < sealed_to; ++i) {
    const table_facts& table = tables[i];
    if (table.run_bytes == 0) continue;  // it has no time
    // A table from before the span was set would expire much later than its segments in the log.
    const bool too_wide = span_ms != 0 && table.first_ms != 0 &&
                          table.last_ms - table.first_ms > span_ms + k_checkpoint_delay_ms;
    if (too_wide || table.last_ms > *old_ms) break;
    all.end = i + 1;
  }
  return if_room(all);
}

}  // namespace cairn::actors
