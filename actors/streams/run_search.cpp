#include "actors/streams/run_search.hpp"

namespace cairn::actors {

using storage::run;
using storage::run_floor;

stream_view view_of(const stream_state& state, const stream_state::stream& s,
                    std::shared_ptr<const run_tables> tables) {
  const run_floor floor = state.floor_of(s);
  return {{s.name,
           {record_offset(floor.offset), record_offset(s.next_offset)},
           s.total_bytes,
           s.created_ms,
           s.last_append_ms,
           s.settings(),
           s.durable ? durable_info(*s.durable) : durable_info{},
           s.id},
          s.id,
          s.total_bytes,
          s.last_position,
          floor,
          std::move(tables)};
}

record_frame frame_of(const run& r) {
  const auto count =
      static_cast<std::uint32_t>(r.stream == storage::k_event_stream ? 0 : r.count - r.cut);
  return {record_offset(r.offset + r.cut),
          count,
          static_cast<unix_ms>(r.time_ms),
          term_id(r.term),
          log_index(r.index),
          {},
          record_offset(r.position + r.cut)};
}

std::uint64_t records_below(const run& r, std::uint64_t offset) {
  return offset - std::min(offset, r.offset + r.cut);
}

std::uint64_t bytes_of_first(const run& r, std::uint64_t records) {
  return r.size * records / (r.count - r.cut);
}

status run_search::enter(const table_view& tables, std::size_t table, std::uint64_t time_ms) {
  if (disk_ == disk_use::bucket || !tables.needs_bucket(table, time_ms)) return {};
  out_.pack = tables.cleaned(table);
  return error{errc::would_block, "the records are in the bucket"};
}

status run_search::find(const stream_view& s, std::size_t table, const run_floor& from,
                        std::size_t count_max) {
  const table_view tables(*s.tables);
  runs_.clear();
  out_.last_position = record_offset(tables.begin_of(table));
  if (auto may = enter(tables, table); !may) return may;
  const status found = tables.find(table, s.id, from, count_max, cached_only_, runs_);
  std::erase_if(runs_, [&](const run& r) { return r.position > s.last_position; });
  return found;
}

status run_search::scan_table(const table_view& tables, std::size_t table, std::uint64_t position,
                              std::uint64_t time_ms, std::size_t count_max) {
  runs_.clear();
  out_.last_position = record_offset(position);
  if (auto may = enter(tables, table, time_ms); !may) return may;
  return tables.scan(table, position, time_ms, count_max, cached_only_, runs_);
}

// Each run names the one before it, so this visits only tables that have the stream. In a long log
// it also tries others on the way, which turns the walk into a binary search for busy streams. It
// enters the bucket only if `from` may keep a run there.
result<std::vector<std::size_t>> run_search::locate(const stream_view& s, const run_floor& from) {
  const table_view tables(*s.tables);
  std::vector<std::size_t> chain;
  table_range range{tables.number_of(from.position), tables.number_of(s.last_position)};
  std::uint64_t position = s.last_position;  // of a run in range.high
  std::uint64_t bytes = s.total_bytes;       // up to its end
  while (range.high >= range.low) {
    const bool is_pack = range.high < tables.pack_count();
    if (is_pack && (position < from.position || bytes <= from.bytes ||
                    !tables.needs_bucket(range.high, from.time_ms)))
      break;
    if (auto found = find(s, range.high, {}, 1); !found) return found.error();
    if (runs_.empty()) break;  // cleaned
    chain.push_back(range.high);
    const run first = runs_[0];
    if (!from.keeps(first) || first.offset <= from.offset) break;
    position = first.previous;
    bytes = first.bytes_before;
    range.high = tables.number_of(position);
    if (range.high == chain.back()) break;  // likewise
    if (range.high < range.low + 4) continue;
    const auto skipped =
        range.high < tables.pack_count()
            ? result<bool>(narrow_packs(s, from, first.offset - from.offset, range))
            : narrow_own(s, from, range);
    if (!skipped) return skipped.error();
    if (*skipped) chain.clear();
  }
  std::ranges::reverse(chain);
  return chain;
}

result<bool> run_search::narrow_own(const stream_view& s, const run_floor& from,
                                    table_range& range) {
  const std::size_t low = std::max(range.low, table_view(*s.tables).pack_count());
  if (range.high < low + 4) return false;
  const std::size_t middle = (low + range.high) / 2;
  if (auto found = find(s, middle, {}, 1); !found) return found.error();
  if (runs_.empty()) return false;
  const bool is_after = from.keeps(runs_[0]) && runs_[0].offset > from.offset;
  (is_after ? range.high : range.low) = middle;
  return is_after;
}

result<record_offset> run_search::find_first(const stream_view& s, const run_floor& from) {
  runs_.clear();
  if (from.offset >= s.info.bounds.next.value()) return s.info.bounds.next;
  const auto chain = locate(s, from);
  if (!chain) return chain.error();
  for (const std::size_t table : *chain) {
    if (auto found = find(s, table, from, 1); !found) return found.error();
    if (!runs_.empty()) return record_offset(std::max(from.offset, runs_[0].offset));
  }
  return s.info.bounds.next;
}

status run_search::find_lowest(stream_view& s) {
  if (s.floor == run_floor{}) return {};
  const auto lowest = find_first(s, s.floor);
  if (!lowest) return lowest.error();
  s.info.bounds.lowest = out_.reply.bounds.lowest = *lowest;
  s.info.bytes = 0;
  for (const run& r : runs_)
    s.info.bytes =
        s.total_bytes - r.bytes_before - bytes_of_first(r, records_below(r, lowest->value()));
  return {};
}

status run_search::estimate_lowest(stream_view& s) {
  status found;
  if (!without_bucket([&] { found = find_lowest(s); })) return found;
  const auto [lowest, next] = s.info.bounds;
  const double share = static_cast<double>(next.since(lowest)) / static_cast<double>(next.value());
  s.info.bytes = std::min(s.total_bytes - s.floor.bytes,
                          static_cast<std::uint64_t>(share * static_cast<double>(s.total_bytes)));
  s.info.estimated = true;
  return {};
}

bool run_search::take(const read_page& page, const run& r, std::uint64_t records) {
  if (records_ > 0 && (records_ >= page.max_records || bytes_ + r.size > page.max_bytes))
    return false;
  records_ += records;
  bytes_ += r.size;
  return true;
}

std::size_t run_search::take_runs(const read_page& page, std::span<const run> runs,
                                  std::uint64_t& next) {
  std::size_t count = 0;
  for (const run& r : runs) {
    if (r.offset + r.cut > next || !take(page, r, r.offset + r.count - next)) break;
    next = r.offset + r.count;
    ++count;
  }
  return count;
}

}  // namespace cairn::actors
