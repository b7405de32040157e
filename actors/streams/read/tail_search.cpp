// Counts the records of a prefix back from the end of the log. It scans the rows while many are
// selected. Otherwise it lists the prefix's streams, and follows their runs back: each names the
// one before it. Listing and scanning take turns, so a prefix with very many streams costs about
// what the cheaper of the two does.
#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/lost_records.hpp"
#include "proto/record_filter.hpp"
#include "proto/record_walk.hpp"

namespace cairn::actors {
namespace {

/// One step. Invariant: the selected live runs that start at or after `end_` are counted, once.
class tail_search : run_search {
public:
  tail_search(const read_source& source, const tail_query& query, read_outcome& out)
      : run_search(source.disk, out), source_(source), query_(query) {}

  status answer() {
    source_.streams.with_state([this](const stream_state& state, const auto& tables) {
      held_ = tables;
      round_ = state.compaction().finished_round();
      is_stale_ = source_.streams.is_stale(state);
      lowest_ = state.dead_below().value();
      out_.applied_to = state.applied().next_position;
      jumps_ = state.breaks().jumps();
      reply_.first_position =
          as_page_offset(jumps_.shown_limit(jumps_.lowest(state.applied().first_position)));
      if (!reply_.searched_from) reply_.quiet_to = stable_position(state, query_.prefix).value();
    });
    end_ = reply_.searched_from.value_or(reply_.quiet_to);
    if (!reply_.searched_from) set_start(end_);
    const status done = search();
    if (end_ <= lowest_ || reply_.records >= query_.records) reply_.is_complete = true;
    reply_.searched_from = end_;
    return done;
  }

private:
  /// Work counts in scanned rows. A step ends after this much, unless it would have to repeat it.
  static constexpr std::uint64_t k_step_work = 256 * k_look_rows;
  static constexpr std::uint64_t k_lookup_work = 32;
  static constexpr std::uint64_t k_remote_work = 2 * k_look_rows;
  static constexpr std::uint64_t k_bytes_per_work = 16;
  static constexpr std::uint64_t k_window_rows_max = 256;
  static constexpr std::size_t k_tracks_max = 8 * k_look_rows;
  static constexpr std::uint64_t k_quiet_positions_min = 256;
  static constexpr std::size_t k_quiet_ranges_max = 4096;

  /// A stream as it was after one of its runs.
  struct track {
    std::uint64_t position = 0;  ///< of that run
    std::uint64_t id = 0;
    std::uint64_t next_offset = 0;
    std::uint64_t total_bytes = 0;
  };

  struct run_to_count {
    const storage::run* run = nullptr;
    live_range live;
    /// True if its stream may have gaps. The row of a restored run does not show those within it.
    bool may_have_gaps = false;
  };

  void set_start(std::uint64_t position) {
    reply_.start = as_page_offset(jumps_.shown(record_offset(position)));
  }

  [[nodiscard]] bool goes_on() const {
    return end_ > lowest_ && reply_.records < query_.records && !is_outdated_ &&
           (work_ < work_max_ || !has_advanced_);
  }

  status search() {
    const table_view tables(*held_);
    const std::uint64_t packs_end = tables.begin_of(tables.pack_count());
    // Only the streams can tell whether the bucket is needed. A later step knows that it is.
    const bool scans_packs = reply_.searched_from && end_ <= packs_end;
    while (goes_on()) {
      const std::uint64_t work_before = work_;
      const std::uint64_t runs_before = selected_runs_;
      std::uint64_t names = k_look_rows;
      if (scans_packs || end_ > packs_end) {
        if (auto scanned = scan_window(tables); !scanned) return scanned;
        if (8 * (selected_runs_ - runs_before) >= std::max<std::size_t>(runs_.size(), 1)) continue;
        names = std::clamp<std::uint64_t>(4 * (work_ - work_before), 64, k_look_rows);
      }
      if (goes_on() && list_streams(search_budget(names))) return follow_tracks();
    }
    return {};
  }

  /// Tables are read forwards, so this looks for a width at which one read reaches `end_`.
  status scan_window(const table_view& tables) {
    const std::size_t table = tables.number_of(end_ - 1);
    const std::uint64_t from = std::max(tables.begin_of(table), end_ - std::min(end_, width_));
    const std::size_t count = std::min(end_ - from, window_rows_max_);
    if (auto scanned = scan_table(tables, table, from, 0, count); !scanned) return scanned;
    work_ += runs_.size() + (table < tables.pack_count() ? k_remote_work : 1);
    if (runs_.size() == count && runs_.back().end_position() < end_) {
      width_ = std::max(width_ / 4, window_rows_max_);
      return {};
    }
    std::erase_if(runs_, [this](const storage::run& r) { return r.position >= end_; });
    if (2 * runs_.size() <= window_rows_max_ && width_ < end_) width_ *= 2;
    const auto passed = count_runs(runs_);
    if (passed && *passed) end_ = std::min(end_, from);
    return passed ? status() : passed.error();
  }

  /// Takes the next names. True: it has all of them.
  bool list_streams(std::uint64_t count) {
    const bool has_all = source_.streams.with_state([&](const stream_state& state, const auto&) {
      std::string_view passed = listed_to_;
      const bool ended =
          visit_selected(state, query_.prefix, listed_to_, [&](const stream_state::stream& s) {
            if (count == 0) return false;
            // One whose last run was passed will need a search.
            count -= std::min(count, s.last_position >= end_ ? k_lookup_work : 1);
            if (s.next_offset != 0 && s.last_position >= horizon_)
              tracks_.push_back({s.last_position, s.id, s.next_offset, s.total_bytes});
            passed = s.name;
            return true;
          });
      listed_to_ = std::string(passed);
      return ended;
    });
    if (tracks_.size() >= kept_tracks_ + 2 * tracks_max_) drop_old_tracks();
    return has_all;
  }

  void drop_old_tracks() {
    const auto older =
        std::ranges::partition(tracks_, [this](const track& t) { return t.position >= end_; });
    if (older.size() > tracks_max_) {
      const auto first_dropped = older.begin() + static_cast<std::ptrdiff_t>(tracks_max_);
      std::ranges::nth_element(older, first_dropped, std::greater{}, &track::position);
      horizon_ = std::max(horizon_, first_dropped->position + 1);
      tracks_.erase(first_dropped, tracks_.end());
    }
    kept_tracks_ = tracks_.size();
  }

  status follow_tracks() {
    const table_view tables(*held_);
    std::ranges::make_heap(tracks_, {}, &track::position);
    work_ = 0;
    has_advanced_ = false;
    while (goes_on() && !tracks_.empty() && tracks_[0].position >= horizon_) {
      std::ranges::pop_heap(tracks_, {}, &track::position);
      const track newest = tracks_.back();
      tracks_.pop_back();
      if (auto found = find_run(newest); !found) return found;
      if (runs_.empty()) continue;  // the rest of the stream is dead
      const storage::run r = runs_[0];
      if (newest.position < end_) {
        work_ += tables.needs_bucket(tables.number_of(r.position)) ? k_remote_work : k_lookup_work;
        const auto passed = count_runs(runs_);
        if (!passed || !*passed) return passed ? status() : passed.error();
        end_ = std::min(end_, newest.position);
        has_advanced_ = true;
      }
      if (r.offset == 0 || r.previous >= newest.position) continue;
      tracks_.push_back({r.previous, r.stream, r.offset, r.previous_end_bytes()});
      std::ranges::push_heap(tracks_, {}, &track::position);
    }
    if (goes_on()) end_ = std::min(end_, horizon_);
    return {};
  }

  /// Leaves the track's run or gap row in runs_, unless the floor has taken it. If that run was
  /// passed already, it finds the stream's first one that was.
  status find_run(const track& t) {
    stream_view s = view_of(source_.streams, t.id);
    runs_.clear();
    if (s.id == 0) return {};
    // held_ is complete only below end_. A later run may be in a newer table.
    if (t.position < end_) s.tables = held_;
    // So the search starts in the table of this run, however long the stream is.
    s.last_position = t.position;
    s.info.bounds.next = record_offset(t.next_offset);
    s.total_bytes = t.total_bytes;
    storage::run_floor from = s.floor;
    if (t.position >= end_) {
      from.position = std::max(from.position, end_);
    } else {
      from.offset = std::max(from.offset, t.next_offset - 1);
    }
    const table_view tables(*held_);
    const bool may_be_kept =
        from.offset < t.next_offset && from.bytes < t.total_bytes && from.position <= t.position;
    const bool is_packed = t.position < tables.begin_of(tables.pack_count());
    if (s.may_have_dropped_runs() && t.position < end_ && may_be_kept && is_packed) {
      // Only the search for a longer gap can tell a dropped run from a takeover's hole.
      const status found = find_first_row(s, from);
      return found && runs_.empty() ? find_longer_gap(t) : found;
    }
    const auto found = find_first(s, from);
    return found ? status() : found.error();
  }

  /// The run may have been in a pack that was lost and dropped. Then a later pack has a gap row
  /// over it, which only a search from the stream's end passes. That end may be beyond held_.
  /// unavailable: this node does not read that later pack yet.
  status find_longer_gap(const track& t) {
    const stream_view s = view_of(source_.streams, t.id);
    if (s.id == 0) return {};
    storage::run_floor from = s.floor;
    from.offset = std::max(from.offset, t.next_offset - 1);
    if (const auto found = find_first(s, from); !found) return found.error();
    work_ += k_remote_work;
    if (!runs_.empty() && (runs_[0].offset >= t.next_offset || !runs_[0].is_gap())) runs_.clear();
    return {};
  }

  /// Counts the selected ones, the last first. False: the step ends before it has passed them all.
  result<bool> count_runs(std::span<const storage::run> runs) {
    std::vector<run_to_count> selected;
    bool has_gaps = false;
    source_.streams.with_state([&](const stream_state& state, const auto&) {
      for (const storage::run& r : runs) {
        const auto* const s = r.stream == storage::k_event_stream ? nullptr : state.find(r.stream);
        if (s == nullptr || r.position >= end_ || !prefix_selects(query_.prefix, s->name)) continue;
        const bool may_have_gaps = state.compaction().may_have_gaps(s->id);
        has_gaps = has_gaps || may_have_gaps;
        if (const live_range live = liveness(state).of(r))
          selected.push_back({&r, live, may_have_gaps});
      }
      // The state forgets what a finished round has removed, but the tables may still have it.
      is_outdated_ = state.compaction().finished_round() != round_;
    });
    if (has_gaps && is_stale_) return stale_files();
    for (auto one = selected.rbegin(); one != selected.rend(); ++one) {
      if (!goes_on()) return false;
      if (auto counted = count_run(*one); !counted) return counted.error();
    }
    return !is_outdated_;
  }

  status count_run(const run_to_count& one) {
    const storage::run r = *one.run;
    const live_range live = one.live;
    if (reply_.quiet_to >= r.end_position() + k_quiet_positions_min &&
        reply_.quiet.size() < k_quiet_ranges_max)
      reply_.quiet.emplace_back(r.end_position(), reply_.quiet_to);
    end_ = reply_.quiet_to = r.position;
    has_advanced_ = true;
    ++selected_runs_;
    const std::uint64_t base = r.position - r.offset;  // may wrap around
    std::uint64_t count = std::min(live.end - live.first, query_.records - reply_.records);
    std::uint64_t first = live.end - count;
    const bool may_lack_records = r.removed_bytes != 0 || one.may_have_gaps;
    if (query_.filter || may_lack_records || live.first < live.purged_below) {
      const auto offsets = offsets_in(r, live);
      if (!offsets) return offsets.error();
      count = std::min<std::uint64_t>(count, offsets->size());
      first = count == 0 ? live.first : (*offsets)[offsets->size() - count];
    }
    if (count > 0 || reply_.records == 0) set_start(base + first);
    reply_.records += count;
    return {};
  }

  /// Those of the run's records that count. Damage counts as one, so that the read reports it.
  result<std::vector<std::uint64_t>> offsets_in(storage::run r, live_range live) {
    const table_view tables(*held_);
    const std::size_t table = tables.number_of(r.position);
    out_.last_position = record_offset(r.position);
    if (auto may = enter(tables, table); !may) return may.error();
    std::vector<shared_bytes> bytes;
    if (auto read = tables.read(source_.log, table, std::span(&r, 1), false, bytes); !read)
      return read.error();
    reply_.examined_bytes += r.size;
    work_ +=
        r.size / k_bytes_per_work + (tables.needs_bucket(table) ? k_remote_work : k_lookup_work);
    if (proto::is_lost(bytes[0].text())) return std::vector{live.first};
    std::vector<std::uint64_t> offsets;
    cut_to(live, r, bytes[0]);
    if (r.is_gap()) return offsets;
    record_frame frame = frame_of(r);
    frame.payload = std::move(bytes[0]);
    proto::record_walk walk(frame, frame.base_offset);
    for (proto::record_view record; walk.next(record);) {
      if (!query_.filter || query_.filter->matches(record))
        offsets.push_back(walk.offset().value());
    }
    if (!walk.ok()) offsets.push_back(live.end - 1);
    return offsets;
  }

  const read_source& source_;
  const tail_query& query_;
  const std::uint64_t work_max_ = search_budget(k_step_work);
  const std::uint64_t window_rows_max_ = search_budget(k_window_rows_max);
  const std::size_t tracks_max_ = search_budget(k_tracks_max);
  tail_reply& reply_ = out_.reply.emplace<tail_reply>(query_.so_far);
  std::shared_ptr<const run_tables> held_;
  log_jumps jumps_;
  // The finished round and the files when it took the tables.
  std::uint64_t round_ = 0;
  bool is_stale_ = false;
  bool is_outdated_ = false;
  std::uint64_t lowest_ = 0;
  std::uint64_t end_ = 0;
  std::uint64_t work_ = 0;
  bool has_advanced_ = false;  // the next step would not do the same again
  std::uint64_t selected_runs_ = 0;
  std::uint64_t width_ = 32;  // of the next window, in positions
  std::string listed_to_;
  std::vector<track> tracks_;
  std::size_t kept_tracks_ = 0;
  std::uint64_t horizon_ = 0;  // the streams that end below it have no track
};

}  // namespace

status answer_query(const read_source& source, const tail_query& query, read_outcome& out) {
  return tail_search(source, query, out).answer();
}

}  // namespace cairn::actors
