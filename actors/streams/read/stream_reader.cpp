#include "actors/streams/read/stream_reader.hpp"

#include "actors/state/topic_table.hpp"
#include "actors/streams/read/consumer_search.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/lost_records.hpp"
#include "proto/record_codec.hpp"

namespace cairn::actors {
namespace {

using storage::run;
using storage::run_floor;

constexpr std::uint64_t k_search_bytes_max = 64 * k_mib_bytes;

void cut_front(run& r, shared_bytes& bytes, std::uint64_t records) {
  proto::batch_reader rest(bytes.span());
  if (records == 0 || !rest.skip(records)) return;
  const std::uint64_t gone_bytes = r.size - rest.rest().size();
  r.cut += records;
  r.bytes_before += gone_bytes;
  r.size -= gone_bytes;
  bytes = bytes.slice(gone_bytes, r.size);
  r.checksum = checksum32(bytes.span());
}

/// Adds a run to a read of the log, unless it is an event of a stream without the prefix.
void add_log_frame(read_reply& reply, std::string_view prefix, run r, shared_bytes bytes,
                   run_label label) {
  if (r.stream == storage::k_event_stream) {
    std::vector<proto::command> event;
    if (byte_span all = bytes.span();
        !proto::next_write(all, event) || !prefix_selects(prefix, event[0].stream))
      return;
    label.stream = event[0].stream;
  }
  cut_front(r, bytes, label.skipped);
  record_frame& frame = reply.frames.emplace_back(frame_of(r));
  frame.payload = std::move(bytes);
  frame.stream = std::move(label.stream);
}

/// Ends a reply before the first lost records, or fails it if it starts with them.
void stop_at_loss(read_outcome& out) {
  auto& frames = out.reply.frames;
  const auto lost = std::ranges::find_if(
      frames, [](const record_frame& frame) { return proto::is_lost(frame.payload.text()); });
  if (lost == frames.end()) return;
  const bool of_log = !lost->stream.empty();
  if (of_log) out.reply.searched_to = lost->position;
  if (lost == frames.begin()) {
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

read_outcome attempt(const applied_streams& streams, const storage::log_reader& log,
                     const read_request& request, disk_use disk);

/// One read.
class reading : run_search {
public:
  reading(const applied_streams& streams, const storage::log_reader& log, disk_use disk,
          read_outcome& out)
      : run_search(disk, out), streams_(streams), log_(log), reply_(out.reply) {}

  status answer(const read_request& request) {
    if (const auto* query = request.as<records_query>()) return read_records(*query);
    if (const auto* query = request.as<log_query>()) return read_log(*query);
    if (const auto* query = request.as<last_query>())
      return read_last(streams_, log_, *query, disk_, out_);
    if (const auto* query = request.as<set_query>()) return find_ready(*query);
    if (const auto* query = request.as<stream_query>()) return describe(*query);
    if (const auto* query = request.as<list_query>()) return list_streams(*query);
    if (const auto* query = request.as<defaults_query>()) return list_defaults(*query);
    if (const auto* query = request.as<cursors_query>()) {
      stream_view s;
      return open_stream({.name = query->stream, .id = query->stream_id, .cursor = &query->name},
                         s);
    }
    if (auto done = consumer_search(streams_, disk_, out_).answer(request)) return *done;
    if (cached_only_) return error{errc::would_block, "the read may be slow"};
    if (const auto* query = request.as<redrive_query>()) {
      const auto read = [this](const read_request& letters) {
        return attempt(streams_, log_, letters, std::max(disk_, disk_use::records));
      };
      return find_redrive(streams_, *query, read, disk_, out_);
    }
    return read_backup_page(streams_, log_, request, disk_, out_);
  }

private:
  /// The fields of the queries that name one stream.
  struct wanted_stream {
    std::string_view name;
    std::uint64_t id = 0;
    std::uint64_t generation = 0;
    std::uint64_t generation_record = 0;
    const std::string* cursor = nullptr;  ///< null: none; empty: all
    bool durable = false;
    bool may_be_missing = false;
  };

  status describe(const stream_query& query) {
    stream_view s;
    const wanted_stream wanted{.name = query.stream,
                               .id = query.stream_id,
                               .generation = query.generation,
                               .generation_record = query.generation_record,
                               .durable = query.durable};
    if (auto found = open_stream(wanted, s); !found) return found;
    status described = query.estimate ? estimate_lowest(s) : find_lowest(s);
    if (described.code() == errc::unavailable) described = estimate_lowest(s);
    reply_.streams.push_back(std::move(s.info));
    reply_.uses_bucket = table_view(*s.tables).pack_count() > 0;
    return described;
  }

  status open_stream(wanted_stream wanted, stream_view& s) {
    bool held = false;
    const bool id_known = streams_.with_state([&](const stream_state& state, const auto& tables) {
      out_.applied_to = state.applied().next_position;
      if (const auto* const found = state.find(wanted.name)) {
        s = view_of(state, *found, tables);
        if (wanted.cursor != nullptr) reply_.cursors = state.cursors(*found, *wanted.cursor);
        if (const auto id = wanted.generation;
            id != 0 && id < s.id && !state.inherits(*found, id, wanted.generation_record))
          wanted.id = id;
      }
      held = wanted.durable && s.id == 0 && state.is_held(wanted.name);
      return wanted.id <= state.last_stream_id();
    });
    // This node may be behind the one that the reader has used before. If not, the id is that of
    // another cluster.
    out_.id_unknown = !id_known;
    if (!id_known && s.id == 0)
      return error{errc::not_found,
                   fmt::format("stream '{}' with id {} does not exist", wanted.name, wanted.id)};
    reply_.stream_id = s.id;
    reply_.bounds = s.info.bounds;
    reply_.closed = s.info.durable.closed;
    if (wanted.generation != 0 && wanted.id == wanted.generation) {
      return error{errc::stream_deleted,
                   fmt::format("the offset does not belong to stream '{}': it is from a deleted "
                               "stream, or from this fork's source after the fork point",
                               wanted.name)};
    }
    if (held || (wanted.id != 0 && wanted.id != s.id)) {
      return error{errc::stream_deleted, fmt::format("stream '{}' was deleted{}", wanted.name,
                                                     s.id == 0 ? "" : " and created again")};
    }
    if (s.id == 0 && wanted.may_be_missing) return {};
    if (s.id == 0)
      return error{errc::not_found, fmt::format("stream '{}' does not exist", wanted.name)};
    if (wanted.cursor != nullptr && !wanted.cursor->empty() && reply_.cursors.empty()) {
      return error{errc::not_found,
                   fmt::format("stream '{}' has no cursor '{}'", wanted.name, *wanted.cursor)};
    }
    return {};
  }

  status find_start(const records_query& query, stream_view& s) {
    if (s.floor != run_floor{.offset = s.floor.offset}) {
      if (auto found = estimate_lowest(s); !found) return found;
    }
    run_floor from = s.floor;
    if (!std::holds_alternative<start_at_time>(query.page.start)) {
      const status set = set_start(query.page, "offset", query.needs_record);
      if (!set || !s.info.estimated) return set;
      // The lowest offset matters only if the start is below it, and then it is the next live one.
      from.offset = std::max(from.offset, reply_.start.value());
      const auto first = find_first(s, from);
      if (!first) return first.error();
      if (*first != reply_.start) reply_.bounds.lowest = *first;
      return set_start(query.page, "offset", query.needs_record);
    }
    from.time_ms = std::max(from.time_ms, wanted_ms(query.page));
    const auto first = find_first(s, from);
    if (!first) return first.error();
    reply_.start = *first;
    return {};
  }

  status set_start(const read_page& page, std::string_view unit, bool needs_record) {
    const auto [lowest, next] = reply_.bounds;
    record_offset& start = reply_.start = lowest;
    if (const auto* offset = std::get_if<record_offset>(&page.start)) start = *offset;
    if (!reply_.cursors.empty()) start = reply_.cursors[0].offset;
    if (const auto* before = std::get_if<start_before_end>(&page.start))
      start = record_offset(next.value() - std::min(before->records, next.since(lowest)));
    if (start < next || (start == next && !needs_record)) return {};
    return error{errc::offset_not_written, fmt::format("{} {} is not written yet; the end is {}",
                                                       unit, start.value(), next.value())};
  }

  [[nodiscard]] static std::uint64_t wanted_ms(const read_page& page) {
    const auto* const at = std::get_if<start_at_time>(&page.start);
    return at == nullptr ? 0 : static_cast<std::uint64_t>(std::max<unix_ms>(at->time_ms, 0));
  }

  /// Appends the records of `runs` to `bytes`, as far as this read may fetch them itself.
  status fetch(const table_view& tables, std::size_t table, std::span<const run> runs,
               std::vector<shared_bytes>& bytes) const {
    if (runs.empty()) return {};
    if (disk_ == disk_use::tables) return error{errc::would_block, "left to the segment"};
    return tables.read(log_, table, runs, cached_only_, bytes);
  }

  status find_ready(const set_query& query) {
    if (query.places.size() > set_query::k_places_max) {
      return error{errc::too_large, fmt::format("a set of {} streams is over the limit of {}",
                                                query.places.size(), set_query::k_places_max)};
    }
    std::size_t i = 0;
    const auto look = [&](const stream_state& state, const auto&) {
      if (i == 0) out_.applied_to = state.applied().next_position;
      for (const auto end = std::min(i + k_look_rows, query.places.size()); i < end; ++i) {
        const stream_place& place = query.places[i];
        const auto* const s = state.find(place.stream);
        log_range& bounds = reply_.ends.emplace_back();
        if (s != nullptr)
          bounds = {record_offset(state.floor_of(*s).offset), record_offset(s->next_offset)};
        const bool replaced = place.stream_id != 0 && (s == nullptr || s->id != place.stream_id);
        if (replaced || place.offset != bounds.next) reply_.ready.push_back(i);
      }
      return i < query.places.size();
    };
    while (streams_.with_state(look)) {
    }
    return {};
  }

  status read_records(const records_query& query) {
    const auto* const cursor = std::get_if<start_at_cursor>(&query.page.start);
    const wanted_stream named{.name = query.stream,
                              .id = query.stream_id,
                              .cursor = cursor == nullptr ? nullptr : &cursor->name,
                              .durable = query.durable,
                              .may_be_missing = query.may_be_missing};
    stream_view s;
    if (auto found = open_stream(named, s); !found) return found;
    if (s.id == 0) {
      if (const auto* at = std::get_if<record_offset>(&query.page.start)) reply_.start = *at;
      return {};
    }
    if (auto found = find_start(query, s); !found) return found;
    if (reply_.start < reply_.bounds.lowest) {
      return error{errc::offset_trimmed,
                   fmt::format("offset {} is below the lowest offset {}", reply_.start.value(),
                               reply_.bounds.lowest.value())};
    }
    if (reply_.start == reply_.bounds.next) return {};
    const auto chain = locate(s, {.offset = reply_.start.value()});
    if (!chain) return chain.error();
    const std::vector<std::size_t>& tables = chain->tables;
    const bool in_bucket = !tables.empty() && tables.front() < table_view(*s.tables).pack_count();
    reply_.uses_bucket = in_bucket;
    const status read =
        in_bucket ? read_packs(log_, s, tables, query.page) : read_own(s, tables, query.page);
    if (!read || !reply_.frames.empty()) return read;
    if (!chain->beyond) return chain->beyond;
    if (s.may_have_holes) return hole_at(reply_.start.value());
    // The records were removed by a cleaner that had applied later entries: this node's, or that of
    // the node it copied from.
    return error{errc::unavailable,
                 fmt::format("offset {} is being removed, and this node is still catching up",
                             reply_.start.value())};
  }

  status read_own(const stream_view& s, std::span<const std::size_t> chain, const read_page& page) {
    const table_view tables(*s.tables);
    std::uint64_t next = reply_.start.value();
    for (const std::size_t table : chain) {
      const std::size_t wanted =
          std::clamp<std::uint64_t>(page.max_records - records_, 1, k_look_rows);
      if (auto found = find(s, table, {.offset = next}, wanted); !found) return found;
      const std::size_t count = take_runs(page, runs_, next);
      std::vector<shared_bytes> bytes;
      const auto chosen = std::span(runs_).first(count);
      const status read = fetch(tables, table, chosen, bytes);
      for (std::size_t i = 0; i < bytes.size(); ++i)
        reply_.frames.emplace_back(frame_of(runs_[i])).payload = std::move(bytes[i]);
      if (!read) {
        out_.last_position = record_offset(runs_[bytes.size()].position);
        if (read.code() == errc::would_block && reply_.frames.empty()) {
          out_.unread = std::make_shared<unread_runs>(
              unread_runs{{tables.cleaned(table), {chosen.begin(), chosen.end()}}});
        }
        return read;
      }
      if (count < runs_.size() || count == wanted || records_ >= page.max_records) break;
    }
    return {};
  }

  status read_log(const log_query& query) {
    const auto held = streams_.with_state([&](const stream_state& state, const auto& now) {
      reply_.bounds = {state.dead_below(), state.applied().next_position};
      return now;
    });
    const table_view tables(*held);
    const record_offset end = out_.applied_to = reply_.bounds.next;
    if (auto found = set_start(query.page, "position", false); !found) return found;
    record_offset& next = reply_.searched_to = std::max(reply_.start, reply_.bounds.lowest);
    for (std::uint64_t searched = 0, rows = 0;
         next < end && reply_.frames.empty() && searched < k_search_bytes_max;) {
      if (cached_only_ && rows >= k_look_rows)
        return error{errc::would_block, "the search may be slow"};
      const std::size_t table = tables.number_of(next.value());
      if (auto found = scan_table(tables, table, next.value(), wanted_ms(query.page), k_look_rows);
          !found)
        return found;
      std::erase_if(runs_, [&](const run& r) { return r.position >= end.value(); });
      rows += runs_.size();
      for (const run& r : runs_)
        searched += r.size + sizeof(run);
      const record_offset table_end(tables.end_of(table, end.value()));
      const record_offset from =
          std::exchange(next, runs_.size() < k_look_rows
                                  ? table_end
                                  : record_offset(runs_.back().position + runs_.back().count));
      if (auto read = read_matching(query, tables, table, from.value()); !read) return read;
    }
    return {};
  }

  /// Adds the live runs in runs_ whose stream has the prefix.
  status read_matching(const log_query& query, const table_view& tables, std::size_t table,
                       std::uint64_t from) {
    std::vector<run> chosen;
    std::vector<run_label> labels;
    streams_.with_state([&](const stream_state& state, const auto&) {
      for (const run& r : runs_) {
        const auto* const s = state.find(r.stream);
        if (s != nullptr && !prefix_selects(query.prefix, s->name)) continue;
        const auto floor = state.floor_if_live(r);
        if (!floor) continue;
        const std::uint64_t skipped = records_below(
            r, std::max(floor->offset, r.offset + std::max(from, r.position) - r.position));
        if (!take(query.page, r, r.count - r.cut - skipped)) {
          reply_.searched_to = record_offset(r.position);
          break;
        }
        chosen.push_back(r);
        labels.push_back({s == nullptr ? "" : s->name, skipped});
      }
    });
    std::vector<shared_bytes> bytes;
    // Only its bytes tell whether an event matches. Reading those in front belongs to the search,
    // so that what is left to a segment always yields a frame.
    const auto records = std::ranges::find_if(
        chosen, [](const run& r) { return r.stream != storage::k_event_stream; });
    status read = tables.read(log_, table, {chosen.begin(), records}, cached_only_, bytes);
    const bool has_events = read.ok();
    if (has_events) read = fetch(tables, table, {records, chosen.end()}, bytes);
    for (std::size_t i = 0; i < bytes.size(); ++i)
      add_log_frame(reply_, query.prefix, chosen[i], bytes[i], std::move(labels[i]));
    if (reply_.frames.empty()) records_ = bytes_ = 0;  // all were events of other streams
    if (read) return read;
    out_.last_position = record_offset(chosen[bytes.size()].position);
    if (has_events && read.code() == errc::would_block && reply_.frames.empty()) {
      labels.erase(labels.begin(), labels.begin() + (records - chosen.begin()));
      out_.unread = std::make_shared<unread_runs>(unread_runs{
          {tables.cleaned(table), {records, chosen.end()}}, std::move(labels), query.prefix});
    } else {
      reply_.searched_to = out_.last_position;
    }
    return read;
  }

  status list_defaults(const defaults_query& query) {
    streams_.with_state([&](const stream_state& state, const auto&) {
      for (const auto& [prefix, settings] : state.defaults()) {
        if (!prefix.starts_with(query.prefix)) continue;
        reply_.streams.emplace_back().name = prefix;
        reply_.streams.back().settings = settings;
      }
    });
    return {};
  }

  /// The group that a name belongs to in a list; empty: none.
  [[nodiscard]] static std::string_view group_of(const list_query& query, std::string_view name) {
    const bool groups = query.grouped && name.starts_with(query.prefix);
    return groups ? name.substr(0, name.find('/', query.prefix.size()) + 1) : std::string_view();
  }

  status list_streams(const list_query& query) {
    if (cached_only_) return error{errc::would_block, "listing streams may be slow"};
    // Stream names never contain 0x01 or 0x7f.
    const auto after = [&query](std::string_view name) {
      return group_of(query, name).empty() ? std::string(name) + '\x01'
                                           : std::string(group_of(query, name)) + '\x7f';
    };
    std::string from = std::max(query.prefix, after(query.after));
    std::string last;
    for (;;) {
      std::vector<stream_view> views;
      streams_.with_state([&](const stream_state& state, const auto& tables) {
        for (auto it = state.streams().lower_bound(std::string_view(from));
             it != state.streams().end(); ++it) {
          if (!(*it)->name.starts_with(query.prefix) || views.size() == 32) break;
          views.push_back(view_of(state, **it, tables));
        }
      });
      if (views.empty()) return {};
      for (stream_view& s : views) {
        if (s.info.name < from) continue;
        from = s.info.name + '\x01';
        if (query.shown && !(*query.shown)(s.info.name)) continue;
        if (reply_.streams.size() + reply_.groups.size() >= query.max_names) {
          reply_.resume_after = std::move(last);
          return {};
        }
        from = after(s.info.name);
        if (const auto group = group_of(query, s.info.name); !group.empty()) {
          last = reply_.groups.emplace_back(group);
          continue;
        }
        if (auto found = estimate_lowest(s); !found) return found;
        last = reply_.streams.emplace_back(std::move(s.info)).name;
      }
    }
  }

  const applied_streams& streams_;
  const storage::log_reader& log_;
  read_reply& reply_;
};

read_outcome attempt(const applied_streams& streams, const storage::log_reader& log,
                     const read_request& request, disk_use disk) {
  for (bool again = false;; again = true) {
    read_outcome out;
    const status done = reading(streams, log, disk, out).answer(request);
    stop_at_loss(out);
    if (done || out.lost || !out.reply.frames.empty()) return out;
    // The cleaner has just moved them, or the bucket has sent wrong bytes.
    if (done.code() == errc::unavailable && !again) continue;
    out.code = done.code();
    out.detail = done.error().detail;
    return out;
  }
}

}  // namespace

read_outcome stream_reader::read(const read_request& request, bool cached_only) const {
  return attempt(*streams_, *log_, request, cached_only ? disk_use::nothing : disk_use::records);
}

read_outcome stream_reader::read_history(const read_request& request) const {
  return attempt(*streams_, *log_, request, disk_use::bucket);
}

read_outcome stream_reader::find(const read_request& request) const {
  return attempt(*streams_, *log_, request, disk_use::tables);
}

segment_records stream_reader::fetch(const segment_read& wanted) const {
  std::vector<shared_bytes> bytes;
  const status read = wanted.cleaned ? wanted.cleaned->read(wanted.runs, false, bytes)
                                     : log_->read_runs(wanted.runs, false, bytes);
  if (read || !bytes.empty()) return {.bytes = std::move(bytes)};
  return {read.code(), read.error().detail};
}

void add_records(read_outcome& outcome, segment_records records) {
  const auto unread = std::exchange(outcome.unread, nullptr);
  const std::vector<run>& runs = unread->read.runs;
  const std::size_t count = records.bytes.size();
  CAIRN_CHECK(count <= runs.size() && (count == 0) == (records.code != errc::none),
              "{} of {} runs were read, with the result {}", count, runs.size(),
              to_string(records.code));
  outcome.code = records.code;
  outcome.detail = std::move(records.detail);
  read_reply& reply = outcome.reply;
  const bool of_log = !unread->labels.empty();
  for (std::size_t i = 0; i < count; ++i) {
    if (of_log) {
      add_log_frame(reply, unread->prefix, runs[i], std::move(records.bytes[i]), unread->labels[i]);
    } else {
      reply.frames.emplace_back(frame_of(runs[i])).payload = std::move(records.bytes[i]);
    }
  }
  if (of_log && count < runs.size()) reply.searched_to = record_offset(runs[count].position);
  stop_at_loss(outcome);
}

std::uint64_t payload_bytes(const read_reply& reply) {
  std::uint64_t bytes = 0;
  for (const record_frame& frame : reply.frames)
    bytes += frame.payload.size();
  return bytes;
}

result<live_runs> stream_reader::read_live(std::uint64_t from, std::uint64_t end,
                                           std::uint64_t bytes_max) const {
  const auto tables = streams_->tables();
  if (from < tables->local_from) {
    live_runs none;
    none.next = std::min(end, tables->local_from);
    return none;
  }
  const std::size_t table = tables->find(from);
  std::vector<run> runs;
  if (auto found = (*tables)[table].scan(from, 0, k_look_rows, false, runs); !found)
    return found.error();
  live_runs live;
  std::vector<std::uint64_t> trimmed;  // records of each live run
  live.next = table + 1 < tables->size() ? std::min(end, (*tables)[table + 1].begin) : end;
  if (runs.size() == k_look_rows)
    live.next = std::min(end, runs.back().position + runs.back().count);
  streams_->with_state([&](const stream_state& state, const auto&) {
    std::uint64_t bytes = 0;
    for (const run& r : runs) {
      if (bytes_max != 0 && bytes >= bytes_max) live.next = std::min(live.next, r.position);
      if (r.position >= live.next) break;
      const auto floor = state.floor_if_live(r);
      const std::uint64_t dead_bytes =
          floor ? bytes_of_first(r, trimmed.emplace_back(records_below(r, floor->offset))) : r.size;
      live.dead_bytes += dead_bytes;
      live.live_bytes += r.size - dead_bytes;
      if (!floor) continue;
      const auto* const s = state.find(r.stream);
      const stream_settings keep = s == nullptr ? stream_settings{} : s->settings();
      live.can_expire |= (keep.retention_ms | keep.retention_bytes | keep.retention_records) != 0;
      live.runs.push_back(r);
      live.spared.push_back(state.topics().spared_from(r.stream).has_value());
      if (live.spared.back()) live.spared_bytes += r.size - dead_bytes;
      bytes += r.size;
    }
  });
  const auto file = tables->cleaned(table);
  if (file && file->info.compressed()) {
    live.compressed_to = static_cast<double>(file->info.compressed_bytes) /
                         static_cast<double>(file->info.run_bytes);
  }
  if (bytes_max == 0) return live;
  const status read = file ? file->read(live.runs, false, live.bytes)
                           : log_->read_runs(live.runs, false, live.bytes);
  if (!read) {
    if (live.bytes.empty()) return read.error();
    live.next = live.runs[live.bytes.size()].position;  // the next call fails
    live.runs.resize(live.bytes.size());
    live.spared.resize(live.bytes.size());
  }
  for (std::size_t i = 0; i < live.runs.size(); ++i) {
    if (live.compressed_to) live.runs[i].checksum = checksum32(live.bytes[i].span());
    cut_front(live.runs[i], live.bytes[i], trimmed[i]);
  }
  return live;
}

bool stream_reader::cut_to_live(run& r, shared_bytes& bytes) const {
  const auto floor = streams_->with_state(
      [&r](const stream_state& state, const auto&) { return state.floor_if_live(r); });
  if (floor) cut_front(r, bytes, records_below(r, floor->offset));
  return floor.has_value();
}

}  // namespace cairn::actors
