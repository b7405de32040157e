#include "actors/streams/read/stream_reader.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "actors/streams/read/log_search.hpp"
#include "actors/streams/read/named_stream.hpp"
#include "proto/lost_records.hpp"
#include "proto/record_walk.hpp"

namespace cairn::actors {
namespace {

using storage::run;
using storage::run_floor;

/// Ends a page before the first lost records, or fails it if it starts with them.
void stop_at_loss(records_reply& reply, read_outcome& out) {
  auto& frames = reply.frames;
  const auto lost = std::ranges::find_if(
      frames, [](const record_frame& frame) { return proto::is_lost(frame.payload.text()); });
  if (lost == frames.end()) return;
  const bool of_log = !lost->stream.empty();
  reply.searched_to = of_log ? lost->position : std::max(reply.start, lost->base_offset);
  if (lost == frames.begin() && (of_log || reply.searched_to == reply.start)) {
    const std::uint64_t first = (of_log ? lost->position : lost->base_offset).value();
    const std::uint64_t end = first + lost->record_count;
    out.code = errc::corruption;
    out.lost = true;
    out.detail = fmt::format(
        "the records at {0}s {1} to {2} were damaged, and are lost; continue at {0} {3}",
        of_log ? "position" : "offset", first, end - 1, end);
  }
  frames.erase(lost, frames.end());
}

/// False if a reader of this page and the next one would get a record twice, or out of order.
bool leads_forward(const records_reply& page) {
  record_offset passed;
  for (const record_frame& frame : page.frames) {
    const record_offset first = frame.stream.empty() ? frame.base_offset : frame.position;
    if (first < passed) return false;
    passed = first.plus(std::max(frame.record_count, 1U));  // an event takes one position
    if (passed <= page.start) return false;
  }
  return page.searched_to >= std::max(passed, page.start);
}

/// The last step of a read that has found frames, or has not failed.
void finish_page(records_reply& reply, bool needs_record, read_outcome& out) {
  stop_at_loss(reply, out);
  if (!out.lost && !leads_forward(reply)) {
    out.code = errc::internal;
    out.detail = would_repeat(reply.start.value()).detail;
    reply.frames.clear();
    return;
  }
  if (!needs_record || reply.first_offset() == reply.start) return;
  out.code = errc::offset_removed;
  out.bounds.lowest = reply.first_offset();
  out.detail = fmt::format(
      "offset {} was removed by compaction or by an aborted transaction; continue at offset {}",
      reply.start.value(), out.bounds.lowest.value());
  reply.frames.clear();
}

/// Reads one page of a stream. Invariant: `searched_to` passes an offset only with a run, a gap row
/// or an aborted range that has it, also if the read then fails.
class page_search : run_search {
public:
  page_search(const read_source& source, read_outcome& out)
      : run_search(source.disk, out), source_(source) {}

  status answer(const records_query& query) {
    const auto* const cursor = std::get_if<start_at_cursor>(&query.page.start);
    const auto* const offset = std::get_if<record_offset>(&query.page.start);
    const wanted_stream named{.name = query.stream,
                              .id = query.stream_id,
                              .stored_id = query.stored_id,
                              .offset = offset == nullptr ? 0 : offset->value(),
                              .needs_record = query.needs_record,
                              .cursor = cursor == nullptr ? nullptr : &cursor->name,
                              .durable = query.durable,
                              .may_be_missing = query.may_be_missing};
    opened_stream s;
    const status opened = open_stream(source_.streams, named, s, out_);
    reply_.stream_id = s.info.stream_id;
    reply_.bounds = s.info.bounds;
    reply_.closed = s.info.durable.closed;
    reply_.stable = s.info.stable_offset;
    reply_.compact_to = record_offset(s.compact_to);
    rules_ = {s.may_have_gaps, query.needs_record, s.purged_below};
    uncommitted_ = query.uncommitted;
    record_bytes_max_ = query.record_bytes_max;
    if (!opened) return opened;
    if (s.id == 0) {
      if (offset != nullptr) reply_.start = reply_.searched_to = *offset;
      return {};
    }
    if (s.is_stale) return stale_files();
    if (auto found = find_start(query, s); !found) return found;
    if (auto checked = recheck_expiry(s); !checked) return checked;
    if (reply_.start < reply_.bounds.lowest) {
      return error{errc::offset_trimmed,
                   fmt::format("offset {} is below the lowest offset {}", reply_.start.value(),
                               reply_.bounds.lowest.value())};
    }
    reply_.searched_to = reply_.start;
    read_end_ = readable_end().value();
    if (reply_.start.value() >= read_end_) return {};
    if (auto known = learn_dead(source_.streams, s, reply_.start.value(), rows_wanted(query.page));
        !known)
      return known;
    read_end_ = std::min(read_end_, s.known_to);
    reply_.searched_to = record_offset(std::min(s.past_dead(reply_.start.value()), read_end_));
    if (reply_.searched_to.value() == read_end_) return {};
    const auto chain = locate(s, {.offset = reply_.searched_to.value()}, &query.page);
    if (!chain) return chain.error();
    const std::vector<std::size_t>& tables = chain->tables;
    reply_.uses_bucket = !tables.empty() && tables.front() < table_view(*s.tables).pack_count();
    const status read = reply_.uses_bucket ? read_packs(source_.log, s, tables, query.page)
                                           : read_own(s, *chain, query.page);
    if (!read || reply_.searched_to > reply_.start) return read;
    if (!chain->beyond) return chain->beyond;
    if (s.may_have_holes) return hole_at(reply_.start.value());
    // The records were removed by a cleaner that had applied later entries: this node's, or that of
    // the node it copied from.
    return error{errc::unavailable,
                 fmt::format("offset {} is being removed, and this node is still catching up",
                             reply_.start.value())};
  }

private:
  /// Call it once the lowest offset is known, because the stable one is never below that.
  record_offset readable_end() {
    reply_.stable = std::max(reply_.stable, reply_.bounds.lowest);
    return uncommitted_ ? reply_.bounds.next : reply_.stable;
  }

  status find_start(const records_query& query, opened_stream& s) {
    if (s.floor != run_floor{.offset = s.floor.offset}) {
      if (auto found = estimate_lowest(s); !found) return found;
      reply_.bounds = s.info.bounds;
    }
    run_floor from = s.floor;
    if (!std::holds_alternative<start_at_time>(query.page.start)) {
      const read_start start =
          s.cursors.empty() ? query.page.start : read_start(s.cursors[0].offset);
      const status set = set_start(start, query.needs_record);
      if (!set || !s.info.estimated) return set;
      // The lowest offset matters only if the start is below it, and then it is the next live one.
      from.offset = std::max(from.offset, reply_.start.value());
      const auto first = find_first(s, from);
      if (!first) return first.error();
      if (*first != reply_.start) reply_.bounds.lowest = *first;
      return set_start(start, query.needs_record);
    }
    from.time_ms = std::max(from.time_ms, wanted_ms(query.page));
    const auto first = find_first(s, from);
    if (!first) return first.error();
    reply_.start = *first;
    return {};
  }

  /// Lowers the lowest offset to the start if a live gap row covers the start. The search for the
  /// lowest offset may take a run of a dropped pack for an expired one. That hides no record, but a
  /// Kafka consumer that gets offset_trimmed may skip to the end.
  status recheck_expiry(opened_stream& s) {
    const run_floor floor = s.floor;
    const std::uint64_t start = reply_.start.value();
    const bool has_all_expired = reply_.bounds.lowest == reply_.bounds.next;
    if (reply_.start >= reply_.bounds.lowest || start < floor.offset || floor.time_ms == 0 ||
        has_all_expired || !s.may_have_dropped_runs())
      return {};
    // The floor stays without its time, so that the search for the page finds the same row. Times
    // rise along a stream, so nothing after a live gap row has expired.
    s.floor.time_ms = 0;
    // Not find_first(): without the time, it would take expired runs for a takeover's holes.
    const run_floor from{.offset = start, .bytes = floor.bytes, .position = floor.position};
    if (auto found = find_first_row(s, from); !found || runs_.empty()) return found;
    if (const run& row = runs_.front(); row.offset <= start && row.is_gap() && floor.keeps(row))
      reply_.bounds.lowest = reply_.start;
    return {};
  }

  status set_start(const read_start& asked, bool needs_record) {
    const auto [lowest, next] = reply_.bounds;
    const record_offset end = readable_end();
    record_offset& start = reply_.start = lowest;
    if (const auto* offset = std::get_if<record_offset>(&asked)) start = *offset;
    if (const auto* before = std::get_if<start_before_end>(&asked))
      start = record_offset(end.value() - std::min(before->records, end.since(lowest)));
    if (needs_record ? start < end : start <= next) return {};
    if (start < next) {
      return error{errc::offset_not_written,
                   fmt::format("offset {} cannot be read until the transaction at offset {} ends",
                               start.value(), end.value())};
    }
    return error{
        errc::offset_not_written,
        fmt::format("offset {} is not written yet; the end is {}", start.value(), next.value())};
  }

  /// Appends the records of `runs` to `bytes`, as far as this read may fetch them itself.
  status fetch(const table_view& tables, std::size_t table, std::span<const run> runs,
               bool are_scattered, std::vector<shared_bytes>& bytes) const {
    if (runs.empty()) return {};
    if (disk_ == disk_use::tables && !are_scattered)
      return error{errc::would_block, "left to the segment"};
    return tables.read(source_.log, table, runs, cached_only_, bytes);
  }

  /// Lets the disk begin with all of the page's runs that the chain has.
  void announce(const table_view& tables, const run_chain& chain, const read_page& page) const {
    std::vector<run> in_log;
    std::size_t runs = 0;
    std::uint64_t bytes = 0;
    for (const auto& [table, rows] : chain.rows) {
      if (runs >= std::min<std::size_t>(page.max_records, k_scattered_runs_max)) break;
      const auto file = tables.cleaned(table);
      for (const run& r : rows) {
        if (r.is_gap() || r.end_offset() <= reply_.searched_to.value() || bytes >= page.max_bytes)
          continue;
        ++runs;
        bytes += r.size;
        file ? file->will_read({&r, 1}) : in_log.push_back(r);
      }
    }
    source_.log.will_read(in_log);
  }

  status read_own(const stream_view& s, const run_chain& found, const read_page& page) {
    std::span<const std::size_t> chain = found.tables;
    const table_view tables(*s.tables);
    std::uint64_t next = reply_.searched_to.value();
    std::size_t rows = 0;  // of the current table
    const bool is_wide =
        std::min<std::size_t>(chain.size(), page.max_records) >= k_scattered_tables_min;
    if (is_wide && !cached_only_) announce(tables, found, page);
    for (bool goes_on = true; goes_on && !chain.empty() && rows < search_budget(k_look_rows);) {
      const std::size_t table = chain.front();
      const auto has_all = find_page(s, found, table, next, page);
      if (!has_all) return has_all.error();
      rows += runs_.size();
      if (*has_all) {
        chain = chain.subspan(1);
        rows = 0;
      }
      goes_on = take_runs(s, page, runs_, next);
      reply_.searched_to = record_offset(next);
      std::vector<shared_bytes> bytes;
      bytes.reserve(runs_.size());
      if (reply_.frames.empty()) reply_.frames.reserve(runs_.size());
      const bool are_scattered = is_wide && take_scattered(runs_.size());
      const status read = fetch(tables, table, runs_, are_scattered, bytes);
      if (are_scattered && starts_again(read)) {
        reply_.frames.clear();
        reply_.searched_to = reply_.start;
        return read;
      }
      add_frames(reply_, runs_, bytes, rules_);
      if (read) continue;
      out_.last_position = record_offset(runs_[bytes.size()].position);
      if (read.code() == errc::would_block && reply_.frames.empty()) {
        reply_.searched_to = record_offset(next);  // add_records() lowers it if runs stay unread
        out_.unread = std::make_shared<unread_runs>(
            unread_runs{.read = {tables.cleaned(table), runs_}, .rules = rules_});
      }
      return read;
    }
    return {};
  }

  const read_source& source_;
  records_reply& reply_ = out_.reply.emplace<records_reply>();
  bool uncommitted_ = false;
};

status answer_query(const read_source& source, const stream_query& query, read_outcome& out) {
  opened_stream s;
  const wanted_stream wanted{.name = query.stream,
                             .id = query.stream_id,
                             .stored_id = query.stored_id,
                             .generation = query.generation,
                             .offset = query.generation_record,
                             .durable = query.durable};
  if (auto found = open_stream(source.streams, wanted, s, out); !found) return found;
  if (query.lasting) s.floor.bytes = std::max(s.floor.bytes, s.named_bytes);
  s.floor.producer_ms = static_cast<std::uint64_t>(query.producer_ms);
  run_search lowest(source.disk, out);
  status described = query.estimate ? lowest.estimate_lowest(s) : lowest.find_lowest(s);
  if (described.code() == errc::unavailable) described = lowest.estimate_lowest(s);
  s.info.durable.fork = s.shown_fork;
  out.reply = stream_reply{std::move(s.info), table_view(*s.tables).pack_count() > 0,
                           record_offset(s.times.first_offset), s.times.highest_ms, s.generation};
  return described;
}

status answer_query(const read_source& source, const cursors_query& query, read_outcome& out) {
  opened_stream s;
  const wanted_stream wanted{.name = query.stream, .id = query.stream_id, .cursor = &query.name};
  if (auto found = open_stream(source.streams, wanted, s, out); !found) return found;
  out.reply = cursors_reply{std::move(s.cursors), s.info.bounds, s.info.stream_id};
  return {};
}

status answer_query(const read_source& source, const set_query& query, read_outcome& out) {
  auto& reply = out.reply.emplace<set_reply>();
  if (query.places.size() > set_query::k_places_max) {
    return error{errc::too_large, fmt::format("a set of {} streams is over the limit of {}",
                                              query.places.size(), set_query::k_places_max)};
  }
  std::size_t i = 0;
  const auto look = [&](const stream_state& state, const auto&) {
    if (i == 0) out.applied_to = state.applied().next_position;
    for (const auto end = std::min(i + search_budget(k_look_rows), query.places.size()); i < end;
         ++i) {
      const stream_place& place = query.places[i];
      const auto* const s = state.find(place.stream);
      log_range& bounds = reply.ends.emplace_back();
      if (s != nullptr)
        bounds = {record_offset(state.floor_of(*s).offset), record_offset(s->next_offset)};
      const bool replaced =
          place.stream_id != 0 && (s == nullptr || state.breaks().shown(s->id) != place.stream_id);
      reply.stable.emplace_back(s == nullptr ? std::uint64_t{0} : state.stable_offset(*s));
      reply.record_bytes.push_back(
          s == nullptr ? 0 : s->total_bytes / std::max<std::uint64_t>(s->next_offset, 1));
      const record_offset readable = query.uncommitted ? bounds.next : reply.stable.back();
      if (replaced || place.offset < readable || place.offset > bounds.next)
        reply.ready.push_back(i);
    }
    return i < query.places.size();
  };
  while (source.streams.with_state(look)) {
  }
  return {};
}

template <class Query, class... Kinds>
constexpr bool k_is_query_of = (std::is_same_v<Query, Kinds> || ...);

template <class Query>
status route_query(const read_source& source, [[maybe_unused]] const Query& query,
                   [[maybe_unused]] unix_ms now_ms, read_outcome& out) {
  constexpr bool is_slow = k_is_query_of<Query, list_query, redrive_query, saved_streams_query,
                                         saved_runs_query, removed_query, tail_query>;
  if (is_slow && source.disk == disk_use::nothing)
    return error{errc::would_block, "the read may be slow"};
  // These would take a missing record for a removed one. A copy may add a file during the read.
  const auto may_miss_records = [&source] {
    return k_is_query_of<Query, last_query, saved_streams_query, saved_runs_query, removed_query,
                         tail_query> &&
           source.streams.files_are_ahead();
  };
  const bool has_missed = may_miss_records();
  status done;
  if constexpr (k_is_query_of<Query, records_query>) {
    done = page_search(source, out).answer(query);
  } else if constexpr (requires { answer_query(source, query, out); }) {
    done = answer_query(source, query, out);
  } else if constexpr (!k_is_query_of<Query, pause_query>) {
    consumer_search consumers(source.streams, source.disk, out, now_ms);
    done = answer_query(consumers, query);
  }
  if (has_missed || may_miss_records()) return files_ahead();
  CAIRN_CHECK(!done || std::holds_alternative<typename Query::reply>(out.reply),
              "a reply of kind {} does not fit its query", out.reply.index());
  return done;
}

}  // namespace

read_outcome read_source::read(const read_request& request) const {
  for (bool again = false;; again = true) {
    read_outcome out;
    const auto ask = [&](const auto& query) {
      return route_query(*this, query, request.now_ms, out);
    };
    const status done = std::visit(ask, request.what);
    if (auto* const page = std::get_if<records_reply>(&out.reply)) {
      out.bounds = page->bounds;
      if (done || !page->frames.empty()) {
        const auto* const of_stream = request.as<records_query>();
        finish_page(*page, of_stream != nullptr && of_stream->needs_record, out);
        return out;
      }
    }
    if (done) return out;
    CAIRN_CHECK(!out.unread || done.code() == errc::would_block, "a failed read has left runs");
    // The cleaner has just moved them, or the bucket has sent wrong bytes.
    if (done.code() == errc::unavailable && !again && !out.held_back) continue;
    out.code = done.code();
    out.detail = done.error().detail;
    return out;
  }
}

read_outcome stream_reader::read(const read_request& request, bool cached_only) const {
  const disk_use disk = cached_only ? disk_use::nothing : disk_use::records;
  return read_source{*streams_, *log_, disk}.read(request);
}

read_outcome stream_reader::read_history(const read_request& request) const {
  return read_source{*streams_, *log_, disk_use::bucket}.read(request);
}

read_outcome stream_reader::find(const read_request& request) const {
  return read_source{*streams_, *log_, disk_use::tables}.read(request);
}

segment_records stream_reader::fetch(const segment_read& wanted) const {
  std::vector<shared_bytes> bytes;
  const status read = wanted.cleaned ? wanted.cleaned->read(wanted.runs, false, bytes)
                                     : log_->read_runs(wanted.runs, false, bytes, true);
  if (read || !bytes.empty()) return {.bytes = std::move(bytes)};
  return {read.code(), read.error().detail};
}

void add_records(read_outcome& outcome, segment_records records) {
  const auto unread = std::exchange(outcome.unread, nullptr);
  CAIRN_CHECK(unread != nullptr, "records for a read that wants none");
  const std::vector<run>& runs = unread->read.runs;
  const std::size_t count = records.bytes.size();
  CAIRN_CHECK(count <= runs.size() && (count == 0) == (records.code != errc::none),
              "{} of {} runs were read, with the result {}", count, runs.size(),
              to_string(records.code));
  outcome.code = records.code;
  outcome.detail = std::move(records.detail);
  auto& reply = reply_as<records_reply>(outcome.reply);
  if (unread->labels.empty()) {
    add_frames(reply, runs, records.bytes, unread->rules);
  } else {
    CAIRN_CHECK(unread->labels.size() == runs.size(), "each run of the log needs a label");
    const std::size_t shown_frames = reply.frames.size();
    for (std::size_t i = 0; i < count; ++i)
      add_log_frame(reply, runs[i], std::move(records.bytes[i]), unread->labels[i]);
    show_positions(unread->jumps, std::span(reply.frames).subspan(shown_frames));
    if (count < runs.size())
      reply.searched_to = as_page_offset(unread->jumps.shown(record_offset(runs[count].position)));
  }
  if (count > 0) finish_page(reply, unread->rules.needs_record, outcome);
}

std::uint64_t payload_bytes(const read_reply& reply) {
  if (const auto* const backup = std::get_if<backup_reply>(&reply)) return backup->page.size();
  std::span<const record_frame> frames;
  if (const auto* const page = std::get_if<records_reply>(&reply)) frames = page->frames;
  if (const auto* const last = std::get_if<last_reply>(&reply)) frames = last->frames;
  std::uint64_t bytes = 0;
  for (const record_frame& frame : frames)
    bytes += frame.payload.size();
  return bytes;
}

}  // namespace cairn::actors
