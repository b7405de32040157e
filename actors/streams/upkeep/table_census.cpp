#include "actors/streams/upkeep/table_census.hpp"

#include "actors/streams/upkeep/budget.hpp"

namespace cairn::actors {

void disk_usage::add(const disk_usage& more) {
  unspared_bytes += more.unspared_bytes;
  undo_bytes += more.undo_bytes;
  capped_undo_bytes += more.capped_undo_bytes;
  imported_bytes += more.imported_bytes;
}

// For a compressed table, assume that its dead records did not shrink at all.
std::uint64_t table_facts::capped_bytes() const {
  if (compressed())
    return std::min(kept_bytes(), file_bytes - std::min(file_bytes, run_bytes - live_bytes));
  if (cleaned || live_bytes == run_bytes) return kept_bytes();
  return std::min(kept_bytes(), live_bytes + k_row_bytes_min * live_runs);
}

void table_sums::add(const table_sums& more) {
  disk_bytes += more.disk_bytes;
  file_bytes += more.file_bytes;
  saved_bytes += more.saved_bytes;
  dead_bytes += more.dead_bytes;
  capped_bytes += more.capped_bytes;
  counted_bytes += more.counted_bytes;
  freed_soon_bytes += more.freed_soon_bytes;
  log_dead_bytes += more.log_dead_bytes;
  log_kept_bytes += more.log_kept_bytes;
  used.add(more.used);
  std::ranges::transform(best_gain_bytes, more.best_gain_bytes, best_gain_bytes.begin(),
                         std::ranges::max);
  merged_bytes = std::min(merged_bytes, more.merged_bytes);
  plain_ms = std::min(plain_ms, more.plain_ms);
  due.lower(more.due);
  streams.add(more.streams);
  rows_end = std::max(rows_end, more.rows_end);
  damaged |= more.damaged;
  stale |= more.stale;
  hides_spared |= more.hides_spared;
  may_gain |= more.may_gain;
  may_have_dead |= more.may_have_dead;
}

table_sums table_census::sums_of(std::size_t i) const {
  const table_facts& table = tables_[i];
  table_sums one{.disk_bytes = table.disk_bytes(),
                 .file_bytes = table.file_bytes,
                 .saved_bytes = table.saved_bytes(),
                 .dead_bytes = table.dead_bytes,
                 .capped_bytes = table.capped_bytes(),
                 .counted_bytes = table.damaged ? 0 : table.counted_bytes,
                 .used = table.used,
                 .damaged = table.damaged,
                 .stale = table.stale,
                 .hides_spared = !table.knows_spared && !table.damaged};
  if (worth_rewriting(table.dead_bytes, one.disk_bytes)) one.freed_soon_bytes = table.dead_bytes;
  one.may_gain = 10 * (one.disk_bytes - one.capped_bytes) >= one.disk_bytes;
  one.may_have_dead =
      table.stale || table.damaged || table.can_expire || table.live_bytes < table.run_bytes;
  if (!table.stale) {
    one.due = table.due;
    one.streams = table.streams;
    one.rows_end = table.end + table.gap_span;
  }
  if (!table.cleaned) {
    one.log_dead_bytes = table.dead_bytes;
    one.log_kept_bytes = table.kept_bytes();
    return one;
  }
  if (table.damaged) return one;
  const auto gain = [&table](std::uint64_t weight, std::uint64_t dead) {
    return worth_rewriting(weight * dead, table.file_bytes) ? dead : 0;
  };
  one.best_gain_bytes = {gain(1, table.dead_bytes), gain(3, table.dead_bytes),
                         gain(3, table.file_bytes - one.capped_bytes)};
  // Only if the older one is not much larger, so that no record is copied often.
  if (i > 0 && tables_[i - 1].cleaned && tables_[i - 1].plain_bytes() <= 2 * table.plain_bytes())
    one.merged_bytes = table.plain_bytes();
  if (!table.compressed() && table.run_bytes != 0) one.plain_ms = table.last_ms;
  return one;
}

const table_sums& table_census::sums_of(const block& whole) const {
  if (whole.sums) return *whole.sums;
  table_sums& all = whole.sums.emplace();
  for (std::size_t i = whole.first; i < whole.end; ++i)
    all.add(sums_of(i));
  return all;
}

std::span<const table_census::block> table_census::blocks_from(std::size_t i) const {
  return {std::ranges::upper_bound(blocks_, i, {}, &block::end), blocks_.end()};
}

void table_census::splice(std::size_t first, std::size_t count,
                          const std::vector<table_facts>& added) {
  constexpr std::size_t k_block_tables_max = 128;
  CAIRN_CHECK(first + count <= size(), "there are no such tables");
  // Most rewrites replace one table with one, and then no other has to move.
  const auto both = static_cast<std::ptrdiff_t>(std::min(count, added.size()));
  auto at = std::copy_n(added.begin(), both, tables_.begin() + static_cast<std::ptrdiff_t>(first));
  at = tables_.erase(at, at + (static_cast<std::ptrdiff_t>(count) - both));
  if (added.size() > count) tables_.insert(at, added.begin() + both, added.end());

  // The blocks of both neighbours are cut anew too: one may fill up, and the other has new sums.
  const auto from = std::ranges::lower_bound(blocks_, first, {}, &block::end);
  const auto to = std::ranges::upper_bound(blocks_, first + count, {}, &block::first);
  for (block& later : std::span(to, blocks_.end())) {
    later.first += added.size() - count;
    later.end += added.size() - count;
  }
  std::vector<block> cut;
  const std::size_t end = to == blocks_.end() ? size() : to->first;
  for (auto i = from == blocks_.end() ? 0 : from->first; i < end; i += k_block_tables_max)
    cut.push_back({i, std::min(i + k_block_tables_max, end)});
  blocks_.insert(blocks_.erase(from, to), cut.begin(), cut.end());
  total_.reset();
}

table_facts& table_census::edit(std::size_t i) {
  CAIRN_CHECK(i < size(), "there is no table {}", i);
  blocks_from(i).front().sums.reset();
  total_.reset();
  return tables_[i];
}

const table_sums& table_census::total() const {
  return total_ ? *total_ : total_.emplace(sum(0, size()));
}

table_sums table_census::sum(std::size_t first, std::size_t end) const {
  table_sums all;
  for (const block& some : blocks_from(first)) {
    if (some.first >= end) break;
    if (first <= some.first && some.end <= end) {
      all.add(sums_of(some));
      continue;
    }
    for (auto i = std::max(first, some.first); i < std::min(end, some.end); ++i)
      all.add(sums_of(i));
  }
  return all;
}

// A caller that edits each table that it finds must not pay for the sums of its block each time.
std::size_t table_census::next(std::size_t first, const test& wanted) const {
  if (total_ && !wanted(*total_)) return size();
  for (const block& some : blocks_from(first)) {
    if ((some.sums || first <= some.first) && !wanted(sums_of(some))) continue;
    for (auto i = std::max(first, some.first); i < some.end; ++i) {
      if (wanted(sums_of(i))) return i;
    }
  }
  return size();
}

}  // namespace cairn::actors
