#include "actors/history/loss_search.hpp"

#include "actors/history/pack_builder.hpp"
#include "actors/state/stream_state.hpp"

#include <fmt/ranges.h>

namespace cairn::actors {
namespace {

constexpr std::size_t k_named_streams_max = 20;
constexpr std::size_t k_streams_at_once = 1024;  // the state is locked for that many

std::string some_ranges(std::span<const std::string> ranges) {
  constexpr std::size_t k_named_max = 10;
  if (ranges.size() <= k_named_max) return fmt::format("{}", fmt::join(ranges, " and "));
  return fmt::format("{} and {} more ranges", fmt::join(ranges.first(k_named_max), " and "),
                     ranges.size() - k_named_max);
}

}  // namespace

result<bool> loss_search::advance() {
  const auto [pack, packs_end] =
      streams_.with_state([this](const stream_state& state, const auto&) {
        return std::pair(state.history().object_after(next_), state.history().end());
      });
  if (pack) {
    if (auto looked = look_at_pack(*pack); !looked) return looked.error();
    return !has_begun_;
  }
  if (ranges_.empty()) return true;
  next_ = std::max(next_, packs_end);
  // The newest runs come first, so a stream that grows meanwhile is found in one of the two ways.
  look_at_newest_runs();
  for (const std::uint64_t end = streams_.summary().applied.next_position.value(); next_ < end;) {
    const auto live = reader_.read_live(next_, end, 0);
    if (!live) return live.error();
    if (has_next_pack()) return false;  // read_live() leaves out what that has taken meanwhile
    look_at(live->runs);
    next_ = live->next;
  }
  conclude();
  return true;
}

bool loss_search::has_next_pack() const {
  return streams_.with_state([this](const stream_state& state, const auto&) {
    return state.history().object_after(next_) != nullptr;
  });
}

void loss_search::start_over() {
  next_ = 0;
  has_begun_ = true;
  is_in_loss_ = false;
  ranges_.clear();
  trails_.clear();
  losses_.clear();
}

status loss_search::look_at_pack(const v1::PackRow& pack) {
  const auto file = packs_.open(pack);
  status seen = pack_reader::probe(*file);  // the cache may still have its table
  if (seen && has_begun_) {
    seen = scan_pack(*file, [this](const std::vector<storage::run>& runs) {
      look_at(runs);
      return status();
    });
  }
  packs_.used(file, seen);
  if (!seen && seen.code() != errc::not_found) return seen;
  // Runs that were seen before their pack was lost must not count as intact.
  if (!seen && (!has_begun_ || pack.begin() < next_)) {
    start_over();
    return {};
  }
  if (!seen) {
    if (!is_in_loss_) ranges_.push_back({{pack.begin(), pack.end()}});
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
    streams_.with_state([&](const stream_state& state, const auto&) {
      for (std::size_t i = 0; i < k_streams_at_once && id != UINT64_MAX; ++i) {
        const auto* const s = state.find(state.first_id_from(id));
        id = s == nullptr ? UINT64_MAX : s->id + 1;
        if (s == nullptr || s->last_position >= next_) continue;
        follow(state, {.stream = s->id,
                       .offset = s->next_offset,
                       .position = next_,
                       .previous = s->last_position,
                       .bytes_before = s->total_bytes,
                       .time_ms = static_cast<std::uint64_t>(s->last_append_ms)});
      }
    });
  }
}

void loss_search::look_at(std::span<const storage::run> runs) {
  streams_.with_state([&](const stream_state& state, const auto&) {
    for (const storage::run& r : runs) {
      if (r.position < next_) continue;
      follow(state, r);
      next_ = r.position + r.count;
      is_in_loss_ = false;
    }
  });
}

void loss_search::follow(const stream_state& state, const storage::run& r) {
  const auto* const s = state.find(r.stream);
  if (s == nullptr) return;
  const storage::run_floor floor = state.floor_of(*s);
  trail& now = trails_[s->id];
  const trail before = std::exchange(now, {r.offset + r.count, r.position + r.count, now.intact});
  if (!floor.keeps(r)) return;
  now.intact += now.next_offset - std::max(floor.offset, r.offset + r.cut);
  const std::uint64_t first = std::max(before.next_offset, floor.offset);
  if (r.offset <= first || r.bytes_before <= floor.bytes || r.previous < floor.position) return;

  // A lost pack hides the runs that point into earlier ones, so each range on the way counts.
  bool is_lost = false;
  for (auto range = ranges_.rbegin();
       range != ranges_.rend() &&
       range->positions.second > std::max(before.next_position, floor.position);
       ++range) {
    if (range->positions.first <= r.previous && range->last_ms >= floor.time_ms)
      is_lost = range->is_needed = true;
  }
  if (!is_lost) return;
  stream_loss& loss = losses_[s->name];
  // Under a retention by age or size, only the lost pack knows the lowest offset.
  const bool is_known = before.intact > 0 || floor == storage::run_floor{.offset = floor.offset};
  loss.offsets.push_back(
      fmt::format("{} to {}", is_known ? std::to_string(first) : "up", r.offset - 1));
  loss.end = r.offset;
  loss.intact = before.intact;
}

void loss_search::conclude() {
  CAIRN_CHECK(!ranges_.empty(), "no pack is lost");
  const auto unneeded = std::ranges::find(ranges_, false, &lost_range::is_needed);
  lost_ = (unneeded == ranges_.end() ? ranges_.back() : *unneeded).positions;
  if (unneeded != ranges_.end()) return;
  for (const auto& [name, loss] : losses_)
    needed_[name] = loss.end;
  CAIRN_CHECK(!needed_.empty(), "a lost pack is needed, but by no stream");
}

std::string loss_search::advice() const {
  CAIRN_CHECK(lost_.has_value() && !needed_.empty(), "no stream needs a lost pack");
  std::vector<std::string> positions;
  positions.reserve(ranges_.size());
  for (const lost_range& one : ranges_)
    positions.push_back(fmt::format("{} to {}", one.positions.first, one.positions.second - 1));
  std::vector<std::string> costs;
  std::vector<std::string> trims;
  for (const auto& [name, loss] : losses_) {
    if (trims.size() == k_named_streams_max) {
      trims.push_back(fmt::format("and {} more", losses_.size() - k_named_streams_max));
      break;
    }
    costs.push_back(fmt::format("offsets {} of {} (a trim also removes {} intact records)",
                                some_ranges(loss.offsets), name, loss.intact));
    trims.push_back(fmt::format("'{}' before offset {}", name, loss.end));
  }
  return fmt::format(
      "the bucket has lost positions {}, with {}. Older records in other packs are intact, and can "
      "be read. Put the objects back, or accept the loss: first copy out what you want to keep, "
      "then delete each of these streams, or trim it as shown: {}",
      some_ranges(positions), fmt::join(costs, "; "), fmt::join(trims, ", "));
}

}  // namespace cairn::actors
