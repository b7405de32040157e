#include "actors/streams/read/run_search.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/read/awaited_restore.hpp"
#include "proto/record_walk.hpp"

namespace cairn::actors {

using storage::run;
using storage::run_floor;

namespace {

/// The place of a page's last record, if the records have at least half of their average size.
run_floor last_of_page(const stream_view& s, run_floor from, const read_page& page) {
  const std::uint64_t average_bytes = s.total_bytes / (s.info.bounds.next.value() + 1);
  from.offset += std::min<std::uint64_t>(std::max(page.max_records, 1U) - 1,
                                         page.max_bytes / (average_bytes / 2 + 1));
  return from;
}

/// The own table that has `goal` if the stream has grown evenly since its creation.
std::size_t guess_table(const table_view& tables, const stream_view& s, const run_floor& goal) {
  const auto share_of = [](std::uint64_t part, std::uint64_t all) {
    return part >= all ? 1.0 : static_cast<double>(part) / static_cast<double>(all);
  };
  const double share = std::max(share_of(goal.offset, s.info.bounds.next.value() - 1),
                                share_of(goal.bytes, s.total_bytes));
  const std::size_t created = tables.guess_by_time(static_cast<std::uint64_t>(s.info.created_ms));
  const std::uint64_t first = tables.begin_of(created);
  const auto span = static_cast<double>(s.last_position - std::min(s.last_position, first));
  return std::max(tables.number_of(first + static_cast<std::uint64_t>(share * span)),
                  tables.guess_by_time(goal.time_ms));
}

/// False for a busy stream, which has many rows in a table.
bool is_sparse(const stream_view& s, const table_view& tables) {
  return s.info.bounds.next.value() <= k_scattered_table_runs_max * tables.size();
}

/// A walk back from table `last` learns of each table from the one before, so it would wait for the
/// disk at each. If most tables have the stream, the disk can begin with all of them.
void announce_tables(const table_view& tables, const stream_view& s, const run_floor& from,
                     const read_page& page, std::size_t last) {
  const std::size_t first = guess_table(tables, s, from);
  last = std::min(last,
                  guess_table(tables, s, last_of_page(s, from, page)) + k_scattered_tables_min / 2);
  if (!is_sparse(s, tables) || first + k_scattered_tables_min > last) return;
  const std::uint64_t records =
      std::min<std::uint64_t>(page.max_records, s.info.bounds.next.value() - from.offset);
  if (last - first <= 4 * std::min<std::uint64_t>(records, k_scattered_runs_max))
    tables.will_find(first, last, s.id);
}

std::uint64_t mean_record_bytes(const run& r) {
  return r.size / std::max<std::uint64_t>(r.count - r.cut, 1);
}

bool starts_after(const run& r, const run_floor& place) {
  return place.keeps(r) && r.offset > place.offset;
}

/// Another thread may have stored `known`, from a later state than `s`.
bool is_still_first(const first_run& known, const stream_view& s, const run_floor& from) {
  return known.row.stream == s.id && known.row.first_position() <= s.last_position &&
         from.keeps(known.row) && from.bytes >= known.from.bytes &&
         from.time_ms >= known.from.time_ms && from.position >= known.from.position;
}

/// True if it takes no search to see that the stream has all its records. The time of its creation
/// does not show that, because imported and migrated records are older than their stream.
bool is_above_floor(const stream_view& s) {
  if (s.floor != run_floor{.time_ms = s.floor.time_ms}) return false;
  if (s.floor.time_ms == 0) return true;
  // Packs and cleaned segments do not tell how old the records were that they have dropped.
  if (table_view(*s.tables).pack_count() != 0) return false;
  for (const auto& file : s.tables->files) {
    if (file->info.cleaned || file->info.may_have_older(s.floor.time_ms)) return false;
    if (file->info.end > s.last_position) return true;
  }
  return std::ranges::all_of(
      s.tables->recent, [&s](const auto& table) { return table->oldest_ms() >= s.floor.time_ms; });
}

/// True if the floor's time may have ended the runs of this pack, and has ended all before it.
/// Restored runs keep their old times, so they can expire although this is false.
bool may_have_expired(const table_view& tables, std::size_t pack, const run_floor& floor) {
  return floor.time_ms != 0 &&
         std::ranges::none_of(std::views::iota(std::size_t{0}, pack), [&](std::size_t earlier) {
           return tables.needs_bucket(earlier, floor.time_ms);
         });
}

/// False if it takes no request to see that `from` has ended the stream's runs in this pack. They
/// begin at `position` or before, and end within the stream's first `bytes`.
bool may_keep_packed(const stream_view& s, std::size_t pack, const run_floor& from,
                     std::uint64_t position, std::uint64_t bytes) {
  const table_view tables(*s.tables);
  return position >= from.position && bytes > from.bytes &&
         !std::cmp_less(s.info.last_append_ms, from.time_ms) &&
         (!tables.needs_bucket(pack) || tables.needs_bucket(pack, from.time_ms));
}

/// True if the gap row that stands in for a dropped pack may be in a pack that this node does not
/// use yet. Only that row leads on to the older runs.
bool may_lack_gap(const stream_view& s) {
  const table_view tables(*s.tables);
  return s.may_have_dropped_runs() && tables.begin_of(tables.pack_count()) < s.uploaded_to;
}

/// True if no floor but that of the time can have ended the run before this row.
bool follows_kept(const run& r, const run_floor& floor) {
  return starts_after(r, floor) && r.previous >= floor.position &&
         r.previous_end_bytes() > floor.bytes;
}

}  // namespace

stream_view view_of(const stream_state& state, const stream_state::stream& s,
                    std::shared_ptr<const run_tables> tables) {
  const run_floor floor = state.floor_of(s);
  stream_view view{liveness(state).of_stream(s.id, floor),
                   {s.name,
                    {record_offset(floor.offset), record_offset(s.next_offset)},
                    s.total_bytes,
                    s.created_ms,
                    s.last_append_ms,
                    s.settings(),
                    s.durable ? durable_info(*s.durable) : durable_info{},
                    state.breaks().shown(s.id)},
                   s.id,
                   s.total_bytes,
                   s.last_position,
                   std::move(tables),
                   state.history().head().may_have_holes()};
  view.info.stable_offset = record_offset(state.stable_offset(s));
  state.describe_compaction(s, view.info);
  view.may_have_gaps = state.compaction().may_have_gaps(s.id);
  view.has_lost_packs = state.history().has_lost_packs();
  view.uploaded_to = state.history().end();
  if (view.may_have_gaps && awaits_purged_offset(state, s))
    view.info.purged_offset = record_offset(s.next_offset);
  return view;
}

record_offset stable_position(const stream_state& state, std::string_view prefix) {
  const auto open = state.transactions().first_open_under(prefix);
  if (!open) return state.applied().next_position;
  return state.breaks().jumps().after(std::max(record_offset(*open), state.dead_below()));
}

result<record_offset> stored_position(const stream_state& state, shown_position position,
                                      read_outcome& out) {
  auto stored = state.breaks().stored_position(position);
  if (!stored) out.resume.position = state.breaks().jumps().resume_position(position);
  return stored;
}

void show_positions(const log_jumps& jumps, std::span<record_frame> frames) {
  if (jumps.all.empty()) return;
  for (record_frame& frame : frames)
    frame.position = as_page_offset(jumps.shown(frame.position));
}

error stale_files() {
  return {errc::unavailable,
          "this node's files have missed a compaction, and it is copying them again; read from "
          "another node"};
}

error files_ahead() {
  return {errc::unavailable,
          "this node is still catching up, and may lack records; try another node"};
}

error would_repeat(std::uint64_t from) {
  return {errc::internal,
          fmt::format("the read from {} was stopped, because it would repeat records or go back; "
                      "this is a bug in Cairn, so please report it",
                      from)};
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
          record_offset(r.position + r.cut),
          {},
          static_cast<std::uint32_t>(r.rest_count)};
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

// Each run names the one before it, so this usually visits only tables that have the stream. It
// walks back from the page's end if it can guess that table. If not, it tries others on the way,
// which turns the walk into a binary search for busy streams. It enters the bucket only if `from`
// may keep a run there.
result<run_chain> run_search::locate(const stream_view& s, const run_floor& from,
                                     const read_page* page) {
  CAIRN_CHECK(s.id != 0, "a search in a stream that does not exist");
  const table_view tables(*s.tables);
  run_chain chain;
  table_range range{tables.number_of(from.position), tables.number_of(s.last_position)};
  std::uint64_t position = s.last_position;  // of a run in range.high
  std::uint64_t bytes = s.total_bytes;       // up to its end
  const run_floor goal = page == nullptr ? from : last_of_page(s, from, *page);
  // With gaps, offsets do not tell where a page ends.
  if (page == nullptr || !s.may_have_gaps) {
    if (auto tried = try_guess(s, goal, range); !tried) return tried.error();
  }
  if (page != nullptr && !cached_only_) announce_tables(tables, s, from, *page, range.high);
  const bool keeps_rows =
      page != nullptr &&
      goal.offset + 1 >= std::min(from.offset + k_scattered_tables_min, s.info.bounds.next.value());
  std::uint64_t gap_offset = 0;   // of a row that may have just led into a dropped pack; 0: none
  bool is_behind = false;         // that row is this node's own, and may_lack_gap() holds
  std::size_t led_to = SIZE_MAX;  // the pack to which it led, while those in between are tried
  for (const std::size_t start = range.high; range.high >= range.low;) {
    const bool is_pack = range.high < tables.pack_count();
    if (is_pack && !may_keep_packed(s, range.high, from, position, bytes)) break;
    const auto is_dropped = has_dropped_run(s, range.high, std::exchange(gap_offset, 0));
    if (is_dropped && *is_dropped) {
      if (is_behind) return files_ahead();
      led_to = std::exchange(range.high, std::min(chain.tables.back(), tables.pack_count()) - 1);
      continue;
    }
    const bool is_searched = !chain.tables.empty() && chain.tables.back() == range.high;
    runs_.clear();
    status found = is_dropped ? status() : is_dropped.error();
    if (found && !is_searched) found = visit(s, range.high, keeps_rows, chain);
    if (!found && (!is_pack || found.code() != errc::unavailable)) return found.error();
    if (!found) chain = {{}, found};
    if (runs_.empty() && found && range.high > led_to) {
      --range.high;
      continue;
    }
    if (runs_.empty()) {
      if (found && !(is_pack && s.may_have_holes)) break;  // cleaned
      const auto goes_on = search_below(s, from, range, chain);
      if (!goes_on) return goes_on.error();
      if (!*goes_on) break;
      continue;
    }
    chain.tables.push_back(range.high);
    const run first = runs_[0];
    if (!starts_after(first, from)) break;
    position = first.previous;
    bytes = first.previous_end_bytes();
    range.high = tables.number_of(position);
    led_to = SIZE_MAX;
    const bool in_packs = range.high < tables.pack_count();
    is_behind = !is_pack && in_packs && may_lack_gap(s) && follows_kept(first, s.floor);
    const bool passes_packs = range.high + 1 < std::min(chain.tables.back(), tables.pack_count());
    if (is_behind || (first.is_gap() && passes_packs)) gap_offset = first.offset;
    if (range.high == chain.tables.back() || range.high < range.low + 4) continue;
    // The table before the start often ends the search.
    if (!in_packs && (chain.tables.back() == start || !starts_after(first, goal))) continue;
    const auto skipped =
        in_packs ? result<bool>(narrow_packs(s, from, first.offset - from.offset, range))
                 : narrow_own(s, goal, range);
    if (!skipped) return skipped.error();
    if (!*skipped) continue;
    chain.tables.clear();
    gap_offset = 0;
  }
  std::ranges::reverse(chain.tables);
  return chain;
}

// A lost pack is dropped if a gap row in a later pack covers its offsets. Another member's row may
// begin later, and point into the dropped pack, or into one that has been merged across it.
result<bool> run_search::has_dropped_run(const stream_view& s, std::size_t pack,
                                         std::uint64_t gap_offset) {
  if (gap_offset == 0 || !s.may_have_dropped_runs()) return false;
  if (auto found = find(s, pack, {.offset = gap_offset - 1}, 1); !found) return found.error();
  if (!runs_.empty()) return false;
  if (!may_have_expired(table_view(*s.tables), pack, s.floor)) return true;
  // The run has not expired if an older one is live.
  if (auto found = find(s, pack, s.floor, 1); !found) return found.error();
  return !runs_.empty();
}

status run_search::visit(const stream_view& s, std::size_t table, bool keeps, run_chain& chain) {
  const table_view tables(*s.tables);
  if (keeps && is_sparse(s, tables) && table >= tables.pack_count() &&
      chain.rows.size() < k_look_rows) {
    status found = find(s, table, {}, k_scattered_table_runs_max + 1);
    if (found && runs_.size() <= k_scattered_table_runs_max) chain.rows[table] = runs_;
    if (found.code() != errc::corruption) return found;  // the page may not need that block
  }
  return find(s, table, {}, 1);
}

status run_search::probe(const stream_view& s, std::size_t table, const run_floor& from) {
  const status found = find(s, table, from, 1);
  return found.code() == errc::corruption ? status() : found;
}

status run_search::try_guess(const stream_view& s, const run_floor& goal, table_range& range) {
  if (goal.offset + 1 >= s.info.bounds.next.value() || goal.producer_ms != 0) return {};
  const std::size_t guess = std::max(range.low, guess_table(table_view(*s.tables), s, goal));
  for (std::size_t table = guess; table < std::min(guess + 2, range.high); ++table) {
    if (auto found = probe(s, table, goal); !found) return found;
    if (!runs_.empty()) range.high = table;
  }
  return {};
}

result<bool> run_search::narrow_own(const stream_view& s, const run_floor& goal,
                                    table_range& range) {
  const std::size_t low = std::max({range.low, range.passed, table_view(*s.tables).pack_count()});
  if (range.high < low + 4) return false;
  const std::size_t middle = (low + range.high) / 2;
  if (auto found = probe(s, middle, {}); !found) return found.error();
  if (runs_.empty()) return false;
  const bool is_after = starts_after(runs_[0], goal);
  (is_after ? range.high : range.passed) = middle;
  return is_after;
}

status run_search::find_first_row(const stream_view& s, const run_floor& from) {
  const auto chain = locate(s, from);
  if (!chain) return chain.error();
  runs_.clear();
  for (std::size_t i = 0; i < chain->tables.size() && runs_.empty(); ++i) {
    if (auto found = find(s, chain->tables[i], from, 1); !found) return found;
  }
  return runs_.empty() ? chain->beyond : status();
}

result<record_offset> run_search::find_first(const stream_view& s, const run_floor& from) {
  runs_.clear();
  if (from.offset >= s.info.bounds.next.value()) return s.info.bounds.next;
  // Only the searches for the lowest offset and for a cursor's record repeat. What the bucket has
  // answered is left out, or an estimate would depend on earlier reads.
  const bool remembers =
      disk_ != disk_use::bucket && !s.may_have_holes &&
      from == run_floor{from.offset, s.floor.bytes, s.floor.time_ms, s.floor.position};
  const std::pair key(s.id, from.offset);
  if (const first_run known = remembers ? s.tables->first_runs->find(key) : first_run{};
      is_still_first(known, s, from)) {
    runs_.push_back(known.row);
    return record_offset(std::max(from.offset, known.row.offset));
  }
  if (auto found = find_first_row(s, from); !found) return found.error();
  if (auto whole = check_no_hole(s, from); !whole) return whole.error();
  if (remembers && !runs_.empty()) s.tables->first_runs->put(key, {from, runs_[0]});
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
  if (end <= from.offset || next.previous_end_bytes() <= from.bytes || position < from.position ||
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
  if (is_above_floor(s)) return {};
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
  const bool needs_bucket = without_bucket([&] { found = find_lowest(s); }) != nullptr;
  if (!needs_bucket && !(found.code() == errc::unavailable && may_lack_gap(s))) return found;
  const auto [lowest, next] = s.info.bounds;
  const double share = static_cast<double>(next.since(lowest)) / static_cast<double>(next.value());
  s.info.bytes = std::min(s.total_bytes - s.floor.bytes,
                          static_cast<std::uint64_t>(share * static_cast<double>(s.total_bytes)));
  s.info.estimated = true;
  return {};
}

bool run_search::take_scattered(std::size_t runs) {
  if (runs > k_scattered_table_runs_max || scattered_runs_ + runs > k_scattered_runs_max)
    return false;
  scattered_runs_ += runs;
  return true;
}

// A failed read makes the kernel load its range. So a page that just ended here would be followed
// by one that gets a single table further. Only a page above the step of HTTP and gRPC keeps its
// cached start, which would cost too much to read twice.
bool run_search::starts_again(const status& read) const {
  constexpr std::uint64_t k_dropped_bytes_max = 256 * k_kib_bytes;
  return read.code() == errc::would_block && bytes_ <= k_dropped_bytes_max;
}

bool run_search::take(const read_page& page, const run& r, std::uint64_t records) {
  // A page may start and end anywhere in a large append, so its pieces count by their records.
  const std::uint64_t least_bytes = r.previous_rest != 0 ? mean_record_bytes(r) : r.size;
  if (records_ > 0 && (records_ >= page.max_records || bytes_ + least_bytes > page.max_bytes))
    return false;
  // Only its bytes tell how many records a run with gaps has left.
  records_ += r.removed_bytes != 0 ? 1 : records;
  const bool is_first_piece = bytes_ == 0 && r.rest_bytes != 0;
  bytes_ += is_first_piece ? std::max<std::uint64_t>(records * mean_record_bytes(r), 1) : r.size;
  return true;
}

status run_search::learn_dead(const applied_streams& streams, stream_view& s, std::uint64_t from,
                              std::size_t count_max) {
  if (!s.has_dead) return {};
  return streams.with_state([&](const stream_state& state, const auto& tables) -> status {
    if (state.find(s.id) == nullptr)
      return error{errc::unavailable,
                   fmt::format("stream '{}' was deleted during the read; try again", s.info.name)};
    if (streams.is_stale(state)) return stale_files();
    s.tables = tables;
    liveness(state).copy_dead(s.id, from, count_max, s);
    return {};
  });
}

bool run_search::take_runs(const stream_view& s, const read_page& page, std::vector<run>& rows,
                           std::uint64_t& next) {
  const std::uint64_t rows_end = rows.empty() ? next : rows.back().end_offset();
  std::size_t count = 0;
  for (const run& r : rows) {
    if (next == read_end_) break;
    // Only a row that has the offset can pass it. That may be a later one, as gap rows overlap.
    if (r.end_offset() <= next || r.offset + r.cut > next) continue;
    if (!r.is_gap() && (r.end_offset() > read_end_ || !take(page, r, r.end_offset() - next))) break;
    next = std::min(s.past_dead(r.end_offset()), read_end_);
    if (!r.is_gap()) rows[count++] = r;
  }
  rows.resize(count);
  return next >= rows_end && next < read_end_ && records_ < std::max(page.max_records, 1U);
}

// A row may have one record or thousands. So a few rows tell how many the page needs.
result<bool> run_search::find_page(const stream_view& s, const run_chain& chain, std::size_t table,
                                   std::uint64_t next, const read_page& page) {
  constexpr std::size_t k_sample_rows = 12;
  const auto more_samples = [](std::uint64_t limit, std::uint64_t taken, std::uint64_t sample) {
    return (limit - std::min(limit, taken + 1)) / std::max<std::uint64_t>(sample, 1);
  };
  const std::size_t count_max = rows_wanted(page);
  const run_floor from{.offset = next};
  const auto known = chain.rows.find(table);
  for (std::size_t count = std::min(count_max, k_sample_rows);;) {
    if (known != chain.rows.end()) {
      runs_ = known->second;
      std::erase_if(runs_, [&from](const run& r) { return !from.keeps(r); });
      runs_.resize(std::min(runs_.size(), count));
    } else if (auto found = find(s, table, from, count); !found) {
      return found.error();
    }
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
    for (const run& r : runs_) {
      const std::uint64_t first = std::max(next, r.offset + r.cut);
      if (r.is_gap() || (s.has_dead && std::min(s.past_dead(first), read_end_) != first)) continue;
      if (records_ == 0 && first == next && mean_record_bytes(r) > record_bytes_max_)
        return error{errc::too_large, fmt::format("the records at offset {} have over {} bytes",
                                                  next, record_bytes_max_)};
      records += r.removed_bytes != 0 ? 1 : r.end_offset() - first;
      bytes += first == next ? 0 : r.size;  // little of the first row may count
    }
    const std::uint64_t more = std::min(more_samples(page.max_records, records_, records),
                                        more_samples(page.max_bytes, bytes_, bytes));
    if (runs_.size() < count || count == count_max || more == 0) return runs_.size() < count;
    count = std::min<std::uint64_t>(count_max, count * (more + 1));
  }
}

std::size_t run_search::rows_wanted(const read_page& page) const {
  const std::uint64_t records = page.max_records - records_;
  return std::clamp<std::uint64_t>(rules_.may_have_gaps ? 2 * records + 1 : records, 1,
                                   k_look_rows);
}

}  // namespace cairn::actors
