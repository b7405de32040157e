#include "actors/streams/live/stream_holes.hpp"

#include "actors/state/stream_state.hpp"

namespace cairn::actors {
namespace {

// Under retention by age or size, readers start at the first live run that they find.
std::uint64_t first_offset(const stream_state& state, const stream_state::stream& s,
                           std::uint64_t found) {
  const storage::run_floor floor = state.floor_of(s);
  return floor == storage::run_floor{.offset = floor.offset} ? floor.offset
                                                             : std::max(floor.offset, found);
}

}  // namespace

void hole_search::add(const stream_state& state, const storage::run& r, bool readable) {
  const auto* const s = state.find(r.stream);
  if (s == nullptr) return;  // an event
  const std::uint64_t first =
      r.previous < begin_ ? r.offset + r.cut : first_offset(state, *s, r.offset);
  std::uint64_t& next = next_.try_emplace(s->id, first).first->second;
  if (r.offset + r.cut > next) holes_[s->name] = r.offset + r.cut;
  next = r.offset + r.count;
  if (!readable) holes_[s->name] = next;
}

std::map<std::string, std::uint64_t> hole_search::finish(const stream_state& state,
                                                         std::uint64_t end) {
  for (const auto* const s : state.streams()) {
    if (s->last_position < begin_ || s->last_position >= end) continue;
    const auto seen = next_.find(s->id);
    const std::uint64_t next =
        seen == next_.end() ? first_offset(state, *s, s->next_offset) : seen->second;
    if (next < s->next_offset) holes_[s->name] = s->next_offset;
  }
  return std::move(holes_);
}

result<std::map<std::string, std::uint64_t>> find_holes(const applied_streams& streams,
                                                        record_offset in_log_from) {
  const std::uint64_t end = streams.summary().applied.next_position.value();
  const std::uint64_t local_from = streams.tables()->local_from;
  // If this node went on alone, it would take its new records for ones that are in the bucket.
  if (local_from > end)
    return error{errc::unavailable,
                 fmt::format("this node has not finished copying the log, and has none of its "
                             "records: it ends at position {}, and has left all below {} to the "
                             "bucket. Use another node, a backup, or 'cairn restore --history'",
                             end, local_from)};
  hole_search search(local_from);
  live_scan scan(streams, 0, end);
  while (scan.next()) {
    streams.with_state([&](const stream_state& state, const auto&) {
      for (const storage::run& r : scan.runs())
        search.add(state, r, scan.file() != nullptr || r.position >= in_log_from.value());
    });
  }
  if (!scan.outcome()) return scan.outcome().error();
  return streams.with_state(
      [&](const stream_state& state, const auto&) { return search.finish(state, end); });
}

}  // namespace cairn::actors
