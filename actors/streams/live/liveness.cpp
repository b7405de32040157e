#include "actors/streams/live/liveness.hpp"

#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/state/upkeep/removal_table.hpp"
#include "storage/base/checksum.hpp"
#include "storage/base/planted_bug.hpp"

namespace cairn::actors {
namespace {

void make_gap(storage::run& r, shared_bytes& bytes) {
  bytes = {};
  if (r.is_gap()) return;
  r.offset += r.cut;
  r.count -= r.cut;
  r.removed_bytes += r.size;
  r.at = r.size = r.cut = 0;
  r.checksum = 0;
  r.gap_span = 1;
}

}  // namespace

live_range stream_liveness::live_part(const storage::run& r) const {
  live_range range = liveness::of(r, floor);
  if (!range) return range;
  range.is_gap = past_dead(range.first) != range.first;
  range.purged_below = purged_below;
  return range;
}

std::uint64_t stream_liveness::past_dead(std::uint64_t offset) const {
  for (auto span = std::ranges::upper_bound(dead, offset, {}, &offset_span::end);
       span != dead.end() && span->first <= offset; ++span)
    offset = span->end;
  return offset;
}

std::optional<offset_span> liveness::next_dead(std::uint64_t id, std::uint64_t offset) const {
  if (const auto* const gone = state_.kept().deleted(id)) return next_uncommitted(*gone, offset);
  return state_.transactions().aborted().next(id, offset);
}

std::uint64_t liveness::purged_below(std::uint64_t id) const {
  const auto* const gone = state_.kept().deleted(id);
  return gone != nullptr ? gone->purged_offset() : state_.compaction().of(id).purged_offset;
}

stream_liveness liveness::of_stream(std::uint64_t id, const storage::run_floor& floor) const {
  stream_liveness known{floor, purged_below(id)};
  copy_dead(id, 0, 0, known);
  known.has_dead = known.known_to != UINT64_MAX;
  return known;
}

void liveness::copy_dead(std::uint64_t id, std::uint64_t from, std::size_t count_max,
                         stream_liveness& to) const {
  to.dead.clear();
  auto span = planted(90) ? std::nullopt : next_dead(id, from);
  for (; span && to.dead.size() < count_max; span = next_dead(id, span->end))
    to.dead.push_back(*span);
  to.known_to = span ? span->first : UINT64_MAX;
}

live_range liveness::of(const storage::run& r) const {
  if (r.stream == storage::k_event_stream) return of(r, state_.floor_of_events());
  const auto* const s = state_.find(r.stream);
  return s == nullptr ? live_range{} : above(state_.floor_of(*s), r);
}

live_range liveness::kept(const storage::run& r) const {
  const removal_table& removals = state_.kept();
  if (removals.all().empty() || planted(97)) return of(r);
  if (r.stream != storage::k_event_stream) {
    const auto floor = removals.floor_of(r.stream);
    return floor ? above(*floor, r) : live_range{};
  }
  // A backup learns of a removal by its event.
  if (r.position >= removals.all().begin()->second->position()) return of(r, {});
  storage::run_floor floor = state_.floor_of_events();
  floor.position = state_.applied().expired_below.value();
  return of(r, floor);
}

live_range liveness::without_floor(const storage::run& r) const {
  return above({}, r);
}

live_range liveness::above(const storage::run_floor& floor, const storage::run& r) const {
  live_range range = of(r, floor);
  if (!range) return range;
  const auto span = next_dead(r.stream, range.first);
  range.is_gap = span && span->first <= range.first;
  range.purged_below = purged_below(r.stream);
  return range;
}

bool liveness::can_expire(const storage::run& r) const {
  const auto* const s = state_.find(r.stream);
  return s != nullptr && has_retention(s->settings());
}

expiry_point liveness::clocks() const {
  const stream_table& streams = state_.tables().streams;
  const storage::run_floor events = state_.floor_of_events();
  return {{state_.applied().entry.index.value(), streams.clock().latest_ms(),
           streams.limited_records(), streams.limited_bytes(), events.time_ms, events.bytes}};
}

// Mirrors stream_table::floor_of(), and assumes that all further appends go to this stream.
void liveness::note_expiry(const storage::run& r, live_range range, expiry_point& due) const {
  if (r.stream == storage::k_event_stream) {
    if (!of(r)) due.lower(expiry_point::entry, 0);  // the end of any removal may take it
    due.lower(expiry_point::event_ms, r.time_ms + 1);
    due.lower(expiry_point::event_bytes, r.append_end_bytes());
    return;
  }
  const stream_table& streams = state_.tables().streams;
  const stream_row& s = *streams.find(r.stream);
  const stream_settings& keep = s.settings();
  if (s.importing) due.lower(expiry_point::entry, 0);
  if (keep.retention_ms != 0) due.lower(expiry_point::time_ms, r.time_ms + keep.retention_ms + 1);
  if (s.is_counted()) return;
  if (keep.retention_records != 0)
    due.lower(expiry_point::records,
              streams.limited_records() +
                  all_but(range.first + 1 + keep.retention_records, s.next_offset));
  if (keep.retention_bytes != 0)
    due.lower(expiry_point::bytes,
              streams.limited_bytes() +
                  all_but(r.append_end_bytes() + keep.retention_bytes, s.total_bytes));
}

bool liveness::may_lack(const stream_row& s, std::uint64_t local_from) const {
  return s.next_offset != 0 && (local_from != 0 || state_.compaction().may_have_gaps(s.id) ||
                                state_.floor_of(s) != storage::run_floor{});
}

std::uint64_t bytes_in(const storage::run& r, live_range range) {
  if (range.is_gap) return range.needs_row() ? 1 : 0;
  return range ? r.size - r.size * records_below(r, range.first) / (r.count - r.cut) : 0;
}

std::uint64_t appended_in(const storage::run& r, live_range range) {
  if (!range.needs_row()) return 0;
  const std::uint64_t all = r.size + r.removed_bytes;
  const std::uint64_t below = records_below(r, range.first);
  // The product of a gap row's numbers could overflow.
  return all - (r.is_gap() ? all / r.count * below : all * below / (r.count - r.cut));
}

void cut_to(live_range range, storage::run& r, shared_bytes& bytes, const record_test& is_dead) {
  CAIRN_CHECK(range.needs_row() && range.end == r.end_offset(), "a floor takes only a run's front");
  if (range.is_gap) return make_gap(r, bytes);
  const std::uint64_t below = records_below(r, range.first);
  const bool is_cut = below != 0 && proto::drop_front(bytes, below);
  if (is_cut) {
    r.cut += below;
    r.bytes_before += r.size - bytes.size();
    r.size = bytes.size();
  }
  const std::uint64_t first = r.offset + r.cut;
  bool is_thinned = false;
  if (is_dead || first < range.purged_below || (is_cut && r.removed_bytes != 0)) {
    const auto left =
        proto::remove_records(bytes, [&](std::uint64_t i, const proto::record_view& record) {
          const bool dead = (is_dead && is_dead(r, first + i, record)) ||
                            (record.tombstone && record.key && first + i < range.purged_below);
          is_thinned = is_thinned || dead;
          return dead;
        });
    // A malformed run stays as it is, and its readers report it.
    if (left && *left == 0) return make_gap(r, bytes);
    r.removed_bytes += r.size - bytes.size();
    r.size = bytes.size();
  }
  if (is_cut || is_thinned) r.checksum = checksum32(bytes.span());
}

}  // namespace cairn::actors
