#include "actors/streams/read/prefix_scan.hpp"

#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/upkeep/compaction_table.hpp"

namespace cairn::actors {
namespace {

/// The work of a search for one stream in one table, and of waiting for the bucket.
constexpr std::uint64_t k_search_work = 32;
constexpr std::uint64_t k_download_work = 8 * k_look_rows;
/// A prefix is rare if this many rows have at most one match.
constexpr std::uint64_t k_rare_rows = 8;

}  // namespace

status prefix_scan::step() {
  CAIRN_CHECK(goes_on(), "a scan goes on after its end at position {}", position_);
  const std::uint64_t from = position_;
  if (auto moved = advance(); !moved) return moved;
  const bool has_stray_run = !runs_.empty() && (runs_.front().end_position() <= from ||
                                                runs_.back().position >= position_);
  return position_ < from || has_stray_run ? status(would_repeat(from)) : status();
}

status prefix_scan::advance() {
  table_ = tables_.number_of(position_);
  if (const std::uint64_t end = quiet_end(); end > position_ && !jumps_) return pass_quiet(end);
  if (const std::uint64_t count = jumps_ ? 0 : affordable_streams(); count > 2 * tried_streams_) {
    tried_streams_ = count;
    jumps_ = streams_.with_state(
        [&](const stream_state& state, const auto&) { return choose_tracks(state, count); });
  }
  status done = jumps_ ? merge() : scan();
  step_rows_ = std::min(4 * step_rows_, search_budget(k_look_rows));
  return done;
}

status prefix_scan::scan() {
  // The small steps add up to a large one, after which most readers stop.
  const std::size_t count = std::min<std::size_t>(step_rows_, k_look_rows - work_ % k_look_rows);
  status read = wanted_.with_gaps ? scan_rows(tables_, table_, position_, count)
                                  : scan_table(tables_, table_, position_, wanted_.from_ms, count);
  if (!read) return read;
  scanned_ += runs_.size();
  work_ += std::max<std::size_t>(runs_.size(), 1);
  position_ = tables_.end_of(table_, wanted_.end);
  if (runs_.size() == count) position_ = std::min(position_, runs_.back().end_position());
  while (!runs_.empty() && runs_.back().position >= position_)
    runs_.pop_back();
  return {};
}

std::uint64_t prefix_scan::quiet_end() const {
  if (wanted_.quiet == nullptr) return position_;
  const auto range = std::ranges::partition_point(
      *wanted_.quiet, [this](const auto& one) { return one.first > position_; });
  return range == wanted_.quiet->end() ? position_ : std::min(range->second, wanted_.end);
}

status prefix_scan::pass_quiet(std::uint64_t end) {
  track events{.id = storage::k_event_stream, .search_rows = step_rows_, .has_links = false};
  events.from = streams_.with_state(
      [](const stream_state& state, const auto&) { return state.floor_of_events(); });
  events.from.position = position_;
  if (auto searched = search(events); !searched) return searched;
  if (events.found.size() == step_rows_)
    step_rows_ = std::min(4 * step_rows_, search_budget(k_look_rows));
  position_ = std::min(events.from.position, end);
  runs_.assign(events.found.rbegin(), events.found.rend());
  std::erase_if(runs_, [this](const storage::run& r) { return r.position >= position_; });
  return {};
}

std::uint64_t prefix_scan::affordable_streams() const {
  // The logs of most tests are too short for a jump to pay, so a lowered budget forces one.
  if (scanned_ >= search_budget(UINT64_MAX)) return k_look_rows;
  // A reader near the end gains nothing. Nor does one of small packs, which are downloaded whole.
  const bool is_pack = table_ < tables_.pack_count();
  const std::uint64_t reach = is_pack ? tables_.end_of(table_, wanted_.end) : wanted_.end;
  const std::uint64_t rows_per_match = scanned_ / (matches_ + 1);
  if (reach - position_ < k_look_rows || scanned_ < k_search_work || rows_per_match < k_rare_rows)
    return 0;
  return std::min({rows_per_match * wanted_.runs_wanted, wanted_.end - position_,
                   wanted_.work_max / 4}) /
         k_search_work;
}

// The state may be newer than the tables. What has died since then is not wanted, and what was
// appended is beyond the end.
bool prefix_scan::choose_tracks(const stream_state& state, std::uint64_t count_max) {
  tracks_.clear();
  std::uint64_t names_left = std::min<std::uint64_t>(8 * count_max, k_look_rows);
  const auto choose = [&](const stream_state::stream& s) {
    if (names_left-- == 0) return false;
    if (wanted_.with_gaps && state.compaction().may_have_gaps(s.id)) return false;
    if (s.last_position < position_) return true;
    tracks_.push_back({s.id, s.last_position, s.next_offset, state.floor_of(s)});
    return tracks_.size() <= count_max;
  };
  if (!visit_selected(state, wanted_.prefix, {}, choose)) return false;
  if (wanted_.with_events) {
    tracks_.push_back({.id = storage::k_event_stream,
                       .last_position = wanted_.end,
                       .from = state.floor_of_events(),
                       .has_links = false});
  }
  for (std::size_t i = 0; i < tracks_.size(); ++i) {
    storage::run_floor& from = tracks_[i].from;
    from.position = position_;  // after a step, it is not inside a live run
    from.time_ms = std::max(from.time_ms, wanted_.from_ms);
    turns_.emplace(position_, i);
  }
  return true;
}

status prefix_scan::merge() {
  std::vector<storage::run> merged;
  std::uint64_t end = wanted_.end;
  while (!turns_.empty() && turns_.top().first < end && merged.size() < step_rows_ &&
         work_ < wanted_.work_max) {
    const auto [at, number] = turns_.top();
    track& s = tracks_[number];
    if (!s.found.empty()) {
      if (merged.empty()) table_ = tables_.number_of(at);
      end = tables_.end_of(table_, end);
      merged.push_back(s.found.back());
      s.found.pop_back();
    } else if (auto searched = search(s); !searched) {
      return searched;
    }
    turns_.pop();
    const std::uint64_t next = s.found.empty() ? s.from.position : s.found.back().position;
    CAIRN_CHECK(next >= at, "stream {} goes back from position {} to {}", s.id, at, next);
    if (next <= s.last_position) turns_.emplace(next, number);
  }
  // A turn is only a lower bound. For example, all tracks that have finished one table wait at the
  // first position of the next, even after the run at that position has been merged.
  if (!merged.empty()) position_ = merged.back().end_position();
  position_ = std::max(position_, turns_.empty() ? wanted_.end : turns_.top().first);
  position_ = std::min(position_, wanted_.end);
  runs_ = std::move(merged);
  return {};
}

status prefix_scan::search(track& s) {
  const std::size_t table = tables_.number_of(s.from.position);
  const bool is_remote = tables_.needs_bucket(table, s.from.time_ms);
  const bool of_events = s.id == storage::k_event_stream;
  if (is_remote || table >= tables_.pack_count()) {
    out_.last_position = record_offset(s.from.position);
    if (auto may = enter(tables_, table); !may) return may;
    if (is_remote && tables_.cleaned(table)->memory_bytes() == 0) work_ += k_download_work;
    if (auto read = tables_.find(table, s.id, s.from, s.search_rows, cached_only_, s.found); !read)
      return read;
  }
  // Events are a table's first rows by stream, so its directory shows that it has none.
  work_ += s.found.size() + (of_events ? 1 : search_budget(k_search_work));
  s.from.position = tables_.end_of(table, wanted_.end);
  if (s.found.size() == s.search_rows) {
    const storage::run& last = s.found.back();
    s.from.position = std::min(s.from.position, last.position + (last.is_gap() ? 0 : last.count));
    s.search_rows = std::min(4 * s.search_rows, search_budget(k_look_rows));
  }
  if (!s.found.empty() && !of_events) s.from.offset = s.found.back().end_offset();
  // The links lead back from the stream's end, so the next tables are a better bet for a while.
  const std::uint64_t records_left = s.next_offset - std::min(s.next_offset, s.from.offset);
  if (s.found.empty() && s.has_links && s.places.empty() && s.from.position <= s.last_position &&
      ++s.misses >= std::min<std::uint64_t>(records_left / 4, tracks_.size())) {
    if (auto placed = find_places(s); !placed) return placed;
  }
  while (!s.places.empty() && s.places.back().second <= s.from.position)
    s.places.pop_back();
  if (!s.places.empty()) s.from.position = std::max(s.from.position, s.places.back().first);
  std::erase_if(s.found, [](const storage::run& r) { return r.is_gap(); });
  std::ranges::reverse(s.found);
  return {};
}

// Only the newest tables have the stream's last run. So this uses those, and keeps positions.
status prefix_scan::find_places(track& s) {
  const stream_view view = view_of(streams_, s.id);
  const read_page page{.max_records =
                           static_cast<std::uint32_t>(wanted_.runs_wanted / turns_.size() + 1)};
  const result<run_chain> chain = view.id == 0 || view.may_have_holes
                                      ? result<run_chain>(run_chain{})
                                      : locate(view, s.from, &page);
  if (chain.code() == errc::would_block) return chain.error();
  // Trouble in a later table must not hide the runs before it.
  s.has_links = chain.ok() && chain->beyond.ok() && !view.may_have_holes;
  if (!s.has_links) return {};
  work_ += k_search_work * chain->tables.size();
  if (chain->tables.empty()) s.from.position = wanted_.end;
  for (const std::size_t table : chain->tables) {
    const table_view newest(*view.tables);
    s.places.emplace_back(newest.begin_of(table), newest.end_of(table, UINT64_MAX));
  }
  std::ranges::reverse(s.places);
  return {};
}

}  // namespace cairn::actors
