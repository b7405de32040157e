#include "actors/streams/read/run_search.hpp"

#include "actors/state/compaction_table.hpp"
#include "actors/state/history_table.hpp"
#include "actors/state/transaction_table.hpp"
#include "proto/record_walk.hpp"

namespace cairn::actors {

using storage::run;
using storage::run_floor;

stream_view view_of(const stream_state& state, const stream_state::stream& s,
                    std::shared_ptr<const run_tables> tables) {
  const run_floor floor = state.floor_of(s);
  stream_view view{{s.name,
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
                   std::move(tables),
                   state.history().head().may_have_holes()};
  view.info.stable_offset = record_offset(state.stable_offset(s));
  state.describe_compaction(s, view.info);
  view.may_have_gaps = state.compaction().may_have_gaps(s.id);
  view.has_aborted = view.may_have_gaps && state.transactions().aborted().next(s.id).has_value();
  return view;
}

record_offset stable_position(const stream_state& state, std::string_view prefix) {
  const auto open = state.transactions().first_open_under(prefix);
  return open ? std::max(record_offset(*open), state.dead_below()) : state.applied().next_position;
}

error stale_files() {
  return {errc::unavailable,
          "this node's files have missed a compaction, and it is copying them again; read from "
          "another node"};
}

error hole_at(std::uint64_t offset) {
  return {
      errc::unavailable,
      fmt::format("{}offset {} is gone: the other cluster removed it before the takeover; see the "
                  "leader's `trouble` in GET /v1/log",
                  k_bucket_read_failed, offset)};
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

bool start_at_record(record_frame& frame, record_offset from) {
  proto::record_walk walk(frame, from);
  // A malformed frame stays, and its reader reports it.
  if (byte_span record; !walk.next(record)) return !walk.ok();
  const std::uint64_t front = walk.offset().since(frame.base_offset);
  if (front == 0 || walk.offset() == from || !proto::drop_front(frame.payload, front)) return true;
  frame.base_offset = frame.base_offset.plus(front);
  frame.position = frame.position.plus(front);
  frame.record_count -= static_cast<std::uint32_t>(front);
  return true;
}

void add_frames(records_reply& to, std::span<const run> runs, std::span<shared_bytes> bytes,
                const page_rules& rules) {
  CAIRN_CHECK(bytes.size() <= runs.size(), "{} of {} runs were read", bytes.size(), runs.size());
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    record_frame& frame = to.frames.emplace_back(frame_of(runs[i]));
    frame.payload = std::move(bytes[i]);
    if (!rules.may_have_gaps && runs[i].removed_bytes == 0) continue;
    run r = runs[i];
    cut_to({r.offset + r.cut, r.end_offset(), false, rules.purged_below}, r, frame.payload);
    if (r.is_gap() || !start_at_record(frame, to.start)) to.frames.pop_back();
  }
  if (bytes.size() < runs.size())
    to.searched_to = std::max(to.start, frame_of(runs[bytes.size()]).base_offset);
}

status run_search::enter(const table_view& tables, std::size_t table, std::uint64_t time_ms) {
  CAIRN_CHECK(table < tables.size(), "table {} is not one of {}", table, tables.size());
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
  std::erase_if(runs_, [&](const run& r) { return r.first_position() > s.last_position; });
  return found;
}

status run_search::scan_table(const table_view& tables, std::size_t table, std::uint64_t position,
                              std::uint64_t time_ms, std::size_t count_max) {
  runs_.clear();
  out_.last_position = record_offset(position);
  if (auto may = enter(tables, table, time_ms); !may) return may;
  return tables.scan(table, position, time_ms, count_max, cached_only_, runs_);
}

status run_search::scan_rows(const table_view& tables, std::size_t table, std::uint64_t position,
                             std::size_t count_max) {
  runs_.clear();
  out_.last_position = record_offset(position);
  if (auto may = enter(tables, table); !may) return may;
  return tables.scan_rows(table, position, count_max, runs_);
}

// Each run names the one before it, so this visits only tables that have the stream. In a long log
// it also tries others on the way, which turns the walk into a binary search for busy streams. It
// enters the bucket only if `from` may keep a run there.
result<run_chain> run_search::locate(const stream_view& s, const run_floor& from) {
  CAIRN_CHECK(s.id != 0, "a search in a stream that does not exist");
  const table_view tables(*s.tables);
  run_chain chain;
  table_range range{tables.number_of(from.position), tables.number_of(s.last_position)};
  std::uint64_t position = s.last_position;  // of a run in range.high
  std::uint64_t bytes = s.total_bytes;       // up to its end
  while (range.high >= range.low) {
    const bool is_pack = range.high < tables.pack_count();
    if (is_pack && (position < from.position || bytes <= from.bytes ||
                    std::cmp_less(s.info.last_append_ms, from.time_ms)))
      break;
    if (tables.needs_bucket(range.high) && !tables.needs_bucket(range.high, from.time_ms)) break;
    const bool is_searched = !chain.tables.empty() && chain.tables.back() == range.high;
    runs_.clear();
    const status found = is_searched ? status() : find(s, range.high, {}, 1);
    if (!found && (!is_pack || found.code() != errc::unavailable)) return found.error();
    if (!found) chain = {{}, found};
    if (runs_.empty()) {
      if (found && !(is_pack && s.may_have_holes)) break;  // cleaned
      const auto goes_on = search_below(s, from, range, chain);
      if (!goes_on) return goes_on.error();
      if (!*goes_on) break;
      continue;
    }
    chain.tables.push_back(range.high);
    const run first = runs_[0];
    if (!from.keeps(first) || first.offset <= from.offset) break;
    position = first.previous;
    bytes = first.bytes_before;
    range.high = tables.number_of(position);
    if (range.high == chain.tables.back()) continue;
    if (range.high < range.low + 4) continue;
    const auto skipped =
        range.high < tables.pack_count()
            ? result<bool>(narrow_packs(s, from, first.offset - from.offset, range))
            : narrow_own(s, from, range);
    if (!skipped) return skipped.error();
    if (*skipped) chain.tables.clear();
  }
  std::ranges::reverse(chain.tables);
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
  if (is_after) {
    range.high = middle;
  } else {
    range.raise(table_view(*s.tables), middle, runs_[0]);
  }
  return is_after;
}

result<record_offset> run_search::find_first(const stream_view& s, const run_floor& from) {
  runs_.clear();
  if (from.offset >= s.info.bounds.next.value()) return s.info.bounds.next;
  const auto chain = locate(s, from);
  if (!chain) return chain.error();
  runs_.clear();
  for (std::size_t i = 0; i < chain->tables.size() && runs_.empty(); ++i) {
    if (auto found = find(s, chain->tables[i], from, 1); !found) return found.error();
  }
  if (runs_.empty() && !chain->beyond) return chain->beyond.error();
  if (auto whole = check_no_hole(s, from); !whole) return whole.error();
  return runs_.empty() ? s.info.bounds.next : record_offset(std::max(from.offset, runs_[0].offset));
}

status run_search::check_no_hole(const stream_view& s, const run_floor& from) {
  if (!s.may_have_holes) return {};
  const run next = !runs_.empty() ? runs_[0]
                                  : run{.offset = s.info.bounds.next.value(),
                                        .previous = s.last_position,
                                        .bytes_before = s.total_bytes};
  const std::uint64_t end = next.offset + next.cut;
  const std::uint64_t position = next.cut == 0 ? next.previous : next.position;
  const table_view tables(*s.tables);
  const std::size_t table = tables.number_of(position);
  if (end <= from.offset || next.bytes_before <= from.bytes || position < from.position ||
      std::cmp_less(s.info.last_append_ms, from.time_ms) || table >= tables.pack_count())
    return {};
  run_search other(disk_, out_);
  // A missing record has no time. It counts as expired unless an older one is live.
  if (s.floor.time_ms != 0) {
    if (from == s.floor) return {};
    const auto lowest = other.find_first(s, s.floor);
    if (!lowest) return lowest.error();
    if (lowest->value() >= end) return {};
  }
  if (auto found = other.find(s, table, {.offset = end - 1}, 1); !found) return found;
  if (other.runs_.empty() || records_below(other.runs_[0], end) == 0) return hole_at(end - 1);
  return {};
}

status run_search::find_lowest(stream_view& s) {
  if (s.floor == run_floor{}) return {};
  const auto lowest = find_first(s, s.floor);
  if (!lowest) return lowest.error();
  s.info.bounds.lowest = *lowest;
  s.info.bytes = 0;
  s.info.stable_offset = std::max(s.info.stable_offset, *lowest);
  // A gap row from another node may reach beyond what this one has applied.
  for (const run& r : runs_) {
    const std::uint64_t below = r.end_bytes() - appended_in(r, liveness::of(r, s.floor));
    s.info.bytes = s.total_bytes - std::min(s.total_bytes, below);
  }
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
  // Only its bytes tell how many records a run with gaps has left.
  records_ += r.removed_bytes != 0 ? 1 : records;
  bytes_ += r.size;
  return true;
}

status run_search::learn_aborted(const applied_streams& streams, stream_view& s, std::uint64_t from,
                                 std::size_t count_max) {
  aborted_.clear();
  if (!s.has_aborted) return {};
  return streams.with_state([&](const stream_state& state, const auto& tables) -> status {
    if (state.find(s.id) == nullptr)
      return error{errc::unavailable,
                   fmt::format("stream '{}' was deleted during the read; try again", s.info.name)};
    if (streams.is_stale(state)) return stale_files();
    s.tables = tables;
    const transaction_ranges& all = state.transactions().aborted();
    auto span = all.next(s.id, from);
    for (; span && aborted_.size() < count_max; span = all.next(s.id, span->end))
      aborted_.push_back(*span);
    if (span) read_end_ = std::min(read_end_, span->first);
    return {};
  });
}

std::uint64_t run_search::past_aborted(std::uint64_t offset) const {
  for (auto span = std::ranges::upper_bound(aborted_, offset, {}, &offset_span::end);
       span != aborted_.end() && span->first <= offset; ++span)
    offset = span->end;
  return std::min(offset, read_end_);
}

bool run_search::take_runs(const read_page& page, std::vector<run>& rows, std::uint64_t& next) {
  const std::uint64_t rows_end = rows.empty() ? next : rows.back().end_offset();
  std::size_t count = 0;
  for (const run& r : rows) {
    if (next == read_end_) break;
    // Only a row that has the offset can pass it. That may be a later one, as gap rows overlap.
    if (r.end_offset() <= next || r.offset + r.cut > next) continue;
    if (!r.is_gap() && (r.end_offset() > read_end_ || !take(page, r, r.end_offset() - next))) break;
    next = past_aborted(r.end_offset());
    if (!r.is_gap()) rows[count++] = r;
  }
  rows.resize(count);
  return next >= rows_end && next < read_end_ && records_ < std::max(page.max_records, 1U);
}

std::size_t run_search::rows_wanted(const read_page& page) const {
  const std::uint64_t records = page.max_records - records_;
  return std::clamp<std::uint64_t>(rules_.may_have_gaps ? 2 * records + 1 : records, 1,
                                   k_look_rows);
}

}  // namespace cairn::actors
