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
  bool are_old = true;
  for (std::size_t i = choice.first; i < choice.end; ++i) {
    if (tables[i].compressed()) return true;
    are_old = are_old && tables[i].last_ms <= old_ms;
  }
  return are_old;
}

bool table_layout::dead_above_cap() const {
  const table_sums& all = tables.total();
  return cap_bytes != 0 && all.disk_bytes > cap_bytes &&
         10 * all.capped_bytes <= 9 * all.disk_bytes;
}

// Chooses the cleaned segment with the most dead bytes, or small neighbours to merge.
rewrite_choice table_layout::choose_cleaned() const {
  const auto urgency = dead_above_cap() ? table_sums::above_cap
                       : space.is_short ? table_sums::short_of_space
                                        : table_sums::usual;
  if (const std::uint64_t most = tables.total().best_gain_bytes.at(urgency); most > 0) {
    const std::size_t i = tables.next(
        0, [&](const table_sums& some) { return some.best_gain_bytes.at(urgency) == most; });
    return {i, i + 1};
  }
  const auto is_small = [this](const table_sums& some) {
    return some.merged_bytes < file_bytes_max / 4;
  };
  rewrite_choice best;
  for (std::size_t i = 0; (i = tables.next(i, is_small)) < tables.size(); ++i) {
    if (one_segment({i - 1, i + 1}).end == i + 1) best = {i - 1, i + 1};
  }
  return best;
}

// Chooses none in a log without dead records, and few in one whose oldest records die first.
rewrite_choice table_layout::choose_in_log() const {
  rewrite_choice all{in_log, in_log, rewrite_choice::aim::free_log};
  std::uint64_t disk_bytes = 0;
  std::uint64_t dead_bytes = 0;
  const bool capped = dead_above_cap();
  const std::size_t reach = one_segment({in_log, tables.size()}).end;
  for (std::size_t i = in_log; i < tables.size() && all.end <= reach; ++i) {
    if (tables[i].live_bytes > 0 && all && all.end == i && dead_bytes == disk_bytes) break;
    if (!capped && !space.is_short && !worth_rewriting(tables.total().dead_bytes, disk_bytes))
      break;
    const std::size_t from = std::exchange(i, tables.next(i, &table_sums::may_gain));
    if (i == tables.size()) break;
    const table_sums passed = tables.sum(from, i);
    disk_bytes += passed.disk_bytes;
    dead_bytes += capped ? passed.disk_bytes - passed.capped_bytes : passed.dead_bytes;
    const table_facts& table = tables[i];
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
      !tables.total().damaged)
    ++all.end;
  if (all || dead_to == expired_to) return one_segment(all);
  // The log can drop its expired segments only after the spared topics have left them.
  while (all.end < reach && tables[all.end].end <= expired_to)
    ++all.end;
  return if_room(all);
}

// The oldest records go first. A table that lies wholly in the active segment stays, because the
// log could not drop its records.
rewrite_choice table_layout::choose_old() const {
  if (!old_ms) return {};
  rewrite_choice all{in_log, in_log, rewrite_choice::aim::compress};
  const auto is_old = [&](const table_sums& some) { return some.plain_ms <= old_ms; };
  for (std::size_t i = 0; (i = tables.next(i, is_old)) < in_log; ++i) {
    if (const rewrite_choice one = if_room({i, i + 1, all.why})) return one;
  }
  const std::size_t reach = one_segment({in_log, tables.size()}).end;
  for (std::size_t i = in_log; i < tables.size() && tables[i].begin < sealed_to; ++i) {
    const table_facts& table = tables[i];
    if (table.run_bytes == 0) continue;  // it has no time
    // A table from before the span was set would expire much later than its segments in the log.
    const bool too_wide = span_ms != 0 && table.first_ms != 0 &&
                          table.last_ms - table.first_ms > span_ms + k_checkpoint_delay_ms;
    if (too_wide || table.last_ms > *old_ms || all.end >= reach) break;
    all.end = i + 1;
  }
  return if_room(all);
}

}  // namespace cairn::actors
