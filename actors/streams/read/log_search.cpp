#include "actors/streams/read/log_search.hpp"

#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/prefix_scan.hpp"

namespace cairn::actors {
namespace {

/// Searches with stored positions, and translates them when the page is complete.
/// Invariant: each match from the start up to `searched_to` is in a frame or in `chosen_`.
class log_search : run_search {
public:
  log_search(const read_source& source, const log_query& query, read_outcome& out)
      : run_search(source.disk, out), source_(source), query_(query) {}

  status answer() {
    const bool was_ahead = source_.streams.files_are_ahead();
    status done = source_.streams.with_state([this](const stream_state& state, const auto& now) {
      reply_.bounds = {state.dead_below(), state.applied().next_position};
      reply_.stable = std::max(stable_position(state, query_.prefix), reply_.bounds.lowest);
      reply_.first_position = state.applied().first_position;
      round_ = state.compaction().finished_round();
      is_stale_ = source_.streams.is_stale(state);
      held_ = now;
      skipped_ = state.breaks().jumps();
      return set_start(state);
    });
    out_.applied_to = reply_.bounds.next;
    if (done) done = fill_page(was_ahead);
    show_page();
    return done;
  }

private:
  /// The limits of prefix_scan::work() on a gateway thread, and on a thread that may block.
  static constexpr std::uint64_t k_quick_work = 8 * k_look_rows;
  static constexpr std::uint64_t k_slow_work = 512 * k_look_rows;
  static constexpr std::uint64_t k_spent_bytes_max = 64 * k_mib_bytes;

  struct match {
    const storage::run* row = nullptr;
    run_label label;           ///< without a stream: an event that has to be read for its name
    bool is_outdated = false;  ///< it needs newer tables
  };

  void show_page() {
    if (skipped_.all.empty()) return;
    const auto* const at = std::get_if<record_offset>(&query_.page.start);
    reply_.start = at != nullptr ? *at : as_page_offset(skipped_.shown_limit(reply_.start));
    for (record_offset* const end : {&reply_.searched_to, &reply_.stable})
      *end = as_page_offset(skipped_.shown(skipped_.after(*end)));
    for (record_offset* const floor : {&reply_.bounds.lowest, &reply_.first_position})
      *floor = as_page_offset(skipped_.shown_limit(skipped_.lowest(*floor)));
    show_positions(skipped_, reply_.frames);
  }

  status set_start(const stream_state& state) {
    const auto [lowest, next] = reply_.bounds;
    const record_offset end = reply_.stable;
    record_offset& start = reply_.start = lowest;
    if (const auto* at = std::get_if<record_offset>(&query_.page.start)) {
      const auto stored = stored_position(state, shown_position(at->value()), out_);
      if (!stored) return stored.error();
      start = *stored;
    }
    if (const auto* before = std::get_if<start_before_end>(&query_.page.start))
      start = std::max(lowest, skipped_.back_from(end, before->records));
    reply_.searched_to = std::max(start, lowest);
    if (start <= next) return {};
    return error{
        errc::offset_not_written,
        fmt::format("position {} is not written yet; the end is {}", start.value(), next.value())};
  }

  status fill_page(bool was_ahead) {
    // The state would not tell the reader what has expired. Only copied files can lack records.
    if (const table_view tables(*held_);
        tables.cleaned(tables.number_of(reply_.searched_to.value())) &&
        (was_ahead || source_.streams.files_are_ahead()))
      return files_ahead();
    if (auto started = find_start_time(); !started) return started;
    const status found = search();
    const status read = read_chosen();
    return read ? found : read;
  }

  /// From this position on, no run is older than `time_ms`.
  [[nodiscard]] std::uint64_t end_of_older(std::uint64_t time_ms) const {
    for (const auto& table : held_->recent) {
      if (table->oldest_ms() < time_ms) return UINT64_MAX;
    }
    const table_view tables(*held_);
    std::uint64_t end = 0;
    for (const auto& file : held_->files) {
      if (file->info.may_have_older(time_ms)) end = file->info.end;
    }
    for (std::size_t i = tables.pack_count(); i > 0 && tables.begin_of(i) > end; --i) {
      if (tables.cleaned(i - 1)->info.may_have_older(time_ms)) return tables.begin_of(i);
    }
    return end;
  }

  // The next page knows only a position. So a time chooses the start, and hides no imported record
  // after it. For the same reason, this search must not stop at a budget while older runs follow.
  status find_start_time() {
    const std::uint64_t from_ms = wanted_ms(query_.page);
    if (from_ms == 0) return {};
    const std::uint64_t end = std::min(reply_.stable.value(), end_of_older(from_ms));
    const table_view tables(*held_);
    prefix_scan rows(source_.streams, tables,
                     {.prefix = query_.prefix,
                      .from = reply_.searched_to.value(),
                      .end = end,
                      .from_ms = from_ms,
                      .with_events = true,
                      .work_max = cached_only_ ? k_quick_work : UINT64_MAX},
                     disk_, out_);
    while (rows.goes_on()) {
      if (auto stepped = rows.step(); !stepped) return stepped;
      table_ = rows.table();
      std::vector<match> matches = matches_in(rows);
      status named = name_events(matches);
      for (const match& one : matches) {
        if (one.label.stream.empty() && !named) {
          out_.last_position = record_offset(one.row->position);
          return named;
        }
        if (one.label.stream.empty() || !prefix_selects(query_.prefix, one.label.stream)) continue;
        reply_.searched_to = std::max(reply_.searched_to, record_offset(one.row->position));
        return {};
      }
    }
    if (rows.position() < end) return error{errc::would_block, "the search may be slow"};
    reply_.searched_to = record_offset(rows.position());
    return {};
  }

  status search() {
    const table_view tables(*held_);
    prefix_scan rows(source_.streams, tables,
                     {.prefix = query_.prefix,
                      .from = reply_.searched_to.value(),
                      .end = reply_.stable.value(),
                      .with_events = true,
                      .runs_wanted = std::max(query_.page.max_records, 1U),
                      .work_max = search_budget(cached_only_ ? k_quick_work : k_slow_work),
                      .quiet = query_.quiet.get()},
                     disk_, out_);
    while (rows.goes_on() && spent_bytes_ < search_budget(k_spent_bytes_max)) {
      if (auto stepped = rows.step(); !stepped) return stepped;
      jumps_ = rows.jumps();
      if (auto taken = take_step(rows); !taken || is_over_) return taken;
      // A scan gains nothing from a longer page. A jump would have to find its streams again.
      const bool is_long = (jumps_ ? rows_seen_ : rows.work()) >= search_budget(k_look_rows);
      const bool ends_pack =
          !jumps_ && table_ < tables.pack_count() && rows.position() >= tables.begin_of(table_ + 1);
      if (!is_long && !ends_pack) continue;
      if (auto read = read_chosen(); !read || !reply_.frames.empty()) return read;
      if (cached_only_ && is_long) break;
    }
    if (!cached_only_ || reply_.searched_to >= reply_.stable) return {};
    return error{errc::would_block, "the search may be slow"};
  }

  status take_step(prefix_scan& rows) {
    if (auto read = rows.table() == table_ ? status() : read_chosen(); !read) return read;
    table_ = rows.table();
    rows_seen_ += rows.runs().size();
    // Rows from the bucket take much longer, so a page passes only a few packs.
    if (table_ < table_view(*held_).pack_count()) {
      for (const storage::run& r : rows.runs())
        spent_bytes_ += r.size;
      if (jumps_) spent_bytes_ += k_mib_bytes;
    }
    std::vector<match> matches = matches_in(rows);
    status named = name_events(matches);
    for (match& one : matches) {
      reply_.searched_to = std::max(reply_.searched_to, record_offset(one.row->position));
      if (one.label.stream.empty() && !named) {
        out_.last_position = reply_.searched_to;
        return named;
      }
      if (one.label.stream.empty() || !prefix_selects(query_.prefix, one.label.stream)) continue;
      is_over_ = one.is_outdated;
      if (is_over_) return is_stale_ ? status(stale_files()) : status();
      while (!take(query_.page, *one.row, one.label.wanted.end - one.label.wanted.first)) {
        status read = read_chosen();
        is_over_ =
            !read || !reply_.frames.empty() || spent_bytes_ >= search_budget(k_spent_bytes_max);
        if (is_over_) return read;
      }
      chosen_.push_back(*one.row);
      labels_.push_back(std::move(one.label));
    }
    reply_.searched_to = record_offset(rows.position());
    return {};
  }

  /// The step's live runs that have the prefix, and the events of streams that are gone.
  [[nodiscard]] std::vector<match> matches_in(prefix_scan& rows) const {
    std::vector<match> matches;
    if (rows.runs().empty()) return matches;
    const std::uint64_t from = reply_.searched_to.value();
    source_.streams.with_state([&](const stream_state& state, const auto&) {
      // The state forgets what a finished round has removed, but the tables may still have it.
      const bool are_old = is_stale_ || state.compaction().finished_round() != round_;
      for (const storage::run& r : rows.runs()) {
        const bool is_event = r.stream == storage::k_event_stream;
        const auto* const s = state.find(is_event ? r.previous : r.stream);
        if (s != nullptr && !prefix_selects(query_.prefix, s->name)) continue;
        live_range wanted = liveness(state).of(r);
        wanted.first = std::max(wanted.first, r.offset + std::max(from, r.position) - r.position);
        if (!wanted) continue;
        rows.count_match();
        const bool has_gaps = !is_event && state.compaction().may_have_gaps(r.stream);
        matches.reserve(rows.runs().size());
        matches.push_back({&r,
                           {s == nullptr ? "" : s->name, wanted, has_gaps || r.removed_bytes != 0},
                           has_gaps && are_old});
      }
    });
    return matches;
  }

  /// This belongs to the search, so that what is left to a segment yields a frame.
  status name_events(std::vector<match>& matches) {
    runs_.clear();
    for (const match& one : matches) {
      if (one.label.stream.empty()) runs_.push_back(*one.row);
    }
    if (runs_.empty()) return {};
    std::vector<shared_bytes> bytes;
    status read = table_view(*held_).read(source_.log, table_, runs_, cached_only_, bytes);
    std::vector<proto::command> event;
    auto next = bytes.begin();
    for (match& one : matches) {
      if (!one.label.stream.empty() || next == bytes.end()) continue;
      if (byte_span all = (next++)->span(); proto::next_write(all, event))
        one.label.stream = event[0].stream;
    }
    return read;
  }

  /// Turns `chosen_` into frames, or leaves it to a segment.
  status read_chosen() {
    if (chosen_.empty()) return {};
    const table_view tables(*held_);
    std::vector<storage::run> runs = std::exchange(chosen_, {});
    std::vector<run_label> labels = std::exchange(labels_, {});
    std::vector<shared_bytes> bytes;
    const bool are_scattered = jumps_ && take_scattered(runs.size());
    const bool waits = disk_ >= (are_scattered ? disk_use::tables : disk_use::records);
    // A jump takes what the page cache has, because a segment would end the page.
    status read = disk_ == disk_use::tables && !jumps_
                      ? status(error{errc::would_block, "left to the segment"})
                      : tables.read(source_.log, table_, runs, !waits, bytes);
    if (are_scattered && starts_again(read)) {
      reply_.frames.clear();
      reply_.searched_to = std::max(reply_.start, reply_.bounds.lowest);
      return read;
    }
    const std::size_t count = bytes.size();
    for (std::size_t i = 0; i < count; ++i)
      add_log_frame(reply_, runs[i], std::move(bytes[i]), std::move(labels[i]));
    if (reply_.frames.empty()) {  // none had anything to show
      spent_bytes_ += bytes_;
      records_ = bytes_ = 0;
    }
    if (read) return read;
    out_.last_position = record_offset(runs[count].position);
    if (read.code() != errc::would_block || !reply_.frames.empty()) {
      reply_.searched_to = out_.last_position;
    } else {
      runs.erase(runs.begin(), runs.begin() + static_cast<std::ptrdiff_t>(count));
      labels.erase(labels.begin(), labels.begin() + static_cast<std::ptrdiff_t>(count));
      out_.unread = std::make_shared<unread_runs>(
          unread_runs{.read = {tables.cleaned(table_), std::move(runs)},
                      .labels = std::move(labels),
                      .jumps = skipped_});
    }
    return read;
  }

  const read_source& source_;
  const log_query& query_;
  records_reply& reply_ = out_.reply.emplace<records_reply>();
  std::shared_ptr<const run_tables> held_;
  log_jumps skipped_;
  // The finished round and the files when it took the tables.
  std::uint64_t round_ = 0;
  bool is_stale_ = false;
  bool jumps_ = false;
  bool is_over_ = false;
  std::uint64_t rows_seen_ = 0;
  std::uint64_t spent_bytes_ = 0;  // read in vain, or passed in the bucket
  std::size_t table_ = 0;          // of chosen_
  std::vector<storage::run> chosen_;
  std::vector<run_label> labels_;
};

}  // namespace

status answer_query(const read_source& source, const log_query& query, read_outcome& out) {
  return log_search(source, query, out).answer();
}

void add_log_frame(records_reply& reply, storage::run r, shared_bytes bytes, run_label label) {
  cut_to(label.wanted, r, bytes);
  if (r.is_gap()) return;
  record_frame& frame = reply.frames.emplace_back(frame_of(r));
  frame.payload = std::move(bytes);
  frame.stream = std::move(label.stream);
  if (label.may_have_gaps && !start_at_record(frame, frame.base_offset)) reply.frames.pop_back();
}

}  // namespace cairn::actors
