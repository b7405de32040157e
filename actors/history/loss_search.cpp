#include "actors/history/loss_search.hpp"

#include "actors/state/upkeep/removal_table.hpp"
#include "actors/streams/live/search_budget.hpp"
#include "actors/streams/live/stream_holes.hpp"

#include <fmt/ranges.h>
#include <ranges>

namespace cairn::actors {
namespace {

constexpr std::size_t k_named_streams_max = 20;

std::string some_ranges(std::span<const std::string> ranges) {
  constexpr std::size_t k_named_max = 10;
  if (ranges.size() <= k_named_max) return fmt::format("{}", fmt::join(ranges, " and "));
  return fmt::format("{} and {} more ranges", fmt::join(ranges.first(k_named_max), " and "),
                     ranges.size() - k_named_max);
}

}  // namespace

std::string ask_for_trims(const trim_list& trims) {
  std::vector<std::string> parts;
  for (const auto& [name, offset] : std::views::take(trims, k_named_streams_max))
    parts.push_back(fmt::format("'{}' before offset {}", name, offset));
  if (const std::size_t more = trims.size() - parts.size(); more > 0)
    parts.push_back(fmt::format("and {} more", more));
  return fmt::format("delete each of these streams, or trim it as shown: {}",
                     fmt::join(parts, ", "));
}

void loss_search::look_at(const auto& runs, std::uint64_t end) {
  node_.with_state([&](const stream_state& state) {
    for (const storage::run& row : runs) {
      storage::run r = row;
      if (r.position < next_) continue;
      if (r.is_gap() && end > state.history().end()) doubt_gap(state, r);
      // Readers find the rest of this gap through the next table, so only its start counts here.
      if (r.position >= end) {
        r.count = r.gap_span = 0;
        r.position = end;
      }
      follow(state, r);
      next_ = r.end_position();
      is_in_loss_ = false;
    }
  });
}

void loss_search::visit_removals(const auto& look) const {
  for (std::uint64_t number = 0; number != UINT64_MAX;) {
    node_.with_state([&](const stream_state& state) {
      const removal_table::by_number& rows = state.kept().all();
      auto row = rows.lower_bound(number);
      for (std::size_t i = 0; i < search_budget(k_look_rows) && row != rows.end(); ++i, ++row)
        look(state, *row->second);
      number = row == rows.end() ? UINT64_MAX : row->first;
    });
  }
}

result<bool> loss_search::advance() {
  const auto [pack, packs_end] = node_.history(
      [this](const history_table& all) { return std::pair(all.object_after(next_), all.end()); });
  if (pack) {
    if (auto looked = look_at_pack(*pack); !looked) return looked.error();
    return !has_begun_;
  }
  if (ranges_.empty()) return true;
  next_ = std::max(next_, packs_end);
  // The newest runs come first, so a stream that grows meanwhile is found in one of the two ways.
  look_at_newest_runs();
  live_scan scan = node_.scan_from(next_);
  for (; scan.next(); next_ = scan.position()) {
    // The scan leaves out what a new pack has taken meanwhile.
    if (node_.history(&history_table::object_after, next_)) return false;
    look_at(scan.runs(), scan.position());
  }
  if (!scan.outcome()) return scan.outcome().error();
  conclude();
  return true;
}

void loss_search::start_over() {
  next_ = 0;
  has_begun_ = true;
  is_in_loss_ = false;
  ranges_.clear();
  trails_.clear();
  losses_.clear();
  kept_ends_.clear();
}

status loss_search::look_at_pack(const v1::PackRow& pack) {
  const auto file = node_.packs->open(pack);
  status seen = pack_reader::probe(*file);  // the cache may still have its table
  // The table is at the end, so no record of a pack that was cut short can be read.
  if (seen.code() == errc::corruption) seen = error{errc::not_found, seen.error().detail};
  node_.packs->used(file, seen);
  if (seen && has_begun_) {
    live_scan scan = node_.scan_of(pack);
    while (scan.next())
      look_at(scan.runs_with_dead(), scan.position());
    seen = scan.outcome();
  }
  if (!seen && seen.code() != errc::not_found) return seen;
  // Runs that were seen before their pack was lost must not count as intact.
  if (!seen && (!has_begun_ || pack.begin() < next_)) {
    start_over();
    return {};
  }
  if (!seen) {
    if (!is_in_loss_) ranges_.push_back({span_of(pack)});
    ranges_.back().positions.second = pack.end();
    ranges_.back().last_ms = std::max(ranges_.back().last_ms, pack.last_ms());
  }
  is_in_loss_ = !seen;
  next_ = pack.end();
  return {};
}

// A stream's row tells as much as an empty run after its newest one would.
void loss_search::look_at_newest_runs() {
  for (std::uint64_t id = 0; id != UINT64_MAX;) {
    node_.with_state([&](const stream_state& state) {
      for (std::size_t i = 0; i < search_budget(k_look_rows) && id != UINT64_MAX; ++i) {
        const auto* const s = state.find(state.first_id_from(id));
        id = s == nullptr ? UINT64_MAX : s->id + 1;
        if (s == nullptr || s->last_position >= next_) continue;
        storage::run end = *end_of_stream(state, s->id);
        end.position = next_;
        follow(state, end);
      }
    });
  }
  // These come second, so a stream that is deleted meanwhile is found in one of the two ways.
  visit_removals([this](const stream_state& state, const v1::RemovalRow& row) {
    for (const v1::KeptStream& s : row.streams()) {
      if (state.kept().deleted(s.id()) != &s || s.last_position() >= next_) continue;
      follow(state, {.stream = s.id(),
                     .offset = s.next_offset(),
                     .position = next_,
                     .previous = s.last_position(),
                     .bytes_before = s.total_bytes(),
                     .time_ms = static_cast<std::uint64_t>(s.last_append_ms())});
    }
  });
}

bool loss_search::mark(bool lost_range::*flag, const storage::run_floor& floor, const trail& before,
                       const storage::run& r) {
  // `r` may be empty, and still show a loss before it.
  if (!floor.keeps(r) || r.offset <= std::max(before.next_offset, floor.offset) ||
      r.previous_end_bytes() <= floor.bytes || r.previous < floor.position)
    return false;
  // A lost pack hides the runs that point into earlier ones, so each range on the way counts.
  bool is_lost = false;
  for (auto range = ranges_.rbegin();
       range != ranges_.rend() &&
       range->positions.second > std::max(before.next_position, floor.position);
       ++range) {
    if (range->positions.first <= r.previous && range->last_ms >= floor.time_ms)
      is_lost = (*range).*flag = true;
  }
  return is_lost;
}

void loss_search::follow(const stream_state& state, const storage::run& r) {
  const auto kept_floor = state.kept().floor_of(r.stream);
  if (!kept_floor) return;
  trail& now = trails_[r.stream];
  const trail before =
      std::exchange(now, {std::max(now.next_offset, r.end_offset()), r.end_position(), now.intact});
  if (mark(&lost_range::is_kept, *kept_floor, before, r))
    kept_ends_[r.stream] = {r.offset, r.previous};

  const auto* const s = state.find(r.stream);
  if (s == nullptr) return;
  const storage::run_floor floor = state.floor_of(*s);
  if (const live_range live = liveness(state).of(r)) now.intact += live.end - live.first;
  if (!mark(&lost_range::is_needed, floor, before, r)) return;
  const std::uint64_t first = std::max(before.next_offset, floor.offset);
  stream_loss& loss = losses_[s->name];
  // Under a retention by age or size, only the lost pack knows the lowest offset.
  const bool is_known = before.intact > 0 || floor == storage::run_floor{.offset = floor.offset};
  loss.offsets.push_back(
      fmt::format("{} to {}", is_known ? std::to_string(first) : "up", r.offset - 1));
  loss.end = std::max(loss.end, r.offset);
  loss.intact = before.intact;
}

bool loss_search::mark_gap(bool lost_range::*flag, const storage::run_floor& floor,
                           const storage::run& gap) {
  const std::uint64_t from =
      std::max({gap.first_position(), floor.position, trails_[gap.stream].next_position});
  bool is_lost = false;
  for (lost_range& range : ranges_) {
    if (floor.keeps(gap) && range.positions.second > from && range.last_ms >= floor.time_ms)
      is_lost = range.*flag = true;
  }
  return is_lost;
}

// A gap row on this disk cannot stand in for a lost pack. Another member may have cut the gap
// elsewhere, so that its rows lead into that pack, and it may be the one to upload them.
void loss_search::doubt_gap(const stream_state& state, const storage::run& gap) {
  const auto kept_floor = state.kept().floor_of(gap.stream);
  if (kept_floor && mark_gap(&lost_range::is_kept, *kept_floor, gap))
    kept_ends_[gap.stream] = {gap.end_offset(), gap.position};
  const auto* const s = state.find(gap.stream);
  if (s == nullptr || !mark_gap(&lost_range::is_needed, state.floor_of(*s), gap)) return;
  stream_loss& loss = losses_[s->name];
  loss.offsets.push_back(fmt::format("{} to {} (a gap)", gap.offset, gap.end_offset() - 1));
  loss.end = gap.end_offset();
  loss.intact = trails_[s->id].intact;
}

// Later removals of a stream keep only later records, so routine trims do not prolong the wait.
void loss_search::find_keeping_removal() {
  const auto keeps_lost = [this](const v1::KeptStream& s) {
    const auto end = kept_ends_.find(s.id());
    return end != kept_ends_.end() && s.floor_offset() < end->second.next_offset &&
           s.floor_position() <= end->second.last_position;
  };
  if (kept_ends_.empty()) return;
  visit_removals([&](const stream_state&, const v1::RemovalRow& row) {
    if (row.streams().empty() ? row.first_position() < ranges_.back().positions.second
                              : std::ranges::any_of(row.streams(), keeps_lost))
      kept_since_ = std::max(kept_since_.value_or(0), begun_ms(row));
  });
}

void loss_search::conclude() {
  CAIRN_CHECK(!ranges_.empty(), "no pack is lost");
  find_keeping_removal();
  const auto unneeded = std::ranges::find_if(ranges_, [this](const lost_range& range) {
    return !range.is_needed && !(range.is_kept && kept_since_);
  });
  lost_ = (unneeded == ranges_.end() ? ranges_.back() : *unneeded).positions;
  if (unneeded != ranges_.end()) return kept_since_.reset();
  for (const auto& [name, loss] : losses_)
    needed_[name] = loss.end;
  CAIRN_CHECK(!needed_.empty() || kept_since_, "a lost pack is needed, but by no stream");
}

std::string loss_search::advice() const {
  CAIRN_CHECK(lost_ && (!needed_.empty() || kept_since_), "no stream needs a lost pack");
  std::vector<std::string> positions;
  positions.reserve(ranges_.size());
  for (const lost_range& one : ranges_)
    positions.push_back(fmt::format("{} to {}", one.positions.first, one.positions.second - 1));
  if (needed_.empty())
    return fmt::format("the missing positions {} have no live records", some_ranges(positions));
  std::vector<std::string> costs;
  for (const auto& [name, loss] : std::views::take(losses_, k_named_streams_max)) {
    costs.push_back(fmt::format("offsets {} of {} (a trim also removes {} intact records)",
                                some_ranges(loss.offsets), name, loss.intact));
  }
  return fmt::format(
      "the bucket has lost positions {}, with {}. Older records in other packs are intact, and can "
      "be read. Put the objects back, or accept the loss: first copy out what you want to keep, "
      "then {}",
      some_ranges(positions), fmt::join(costs, "; "), ask_for_trims(needed_));
}

}  // namespace cairn::actors
