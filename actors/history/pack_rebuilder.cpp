#include "actors/history/pack_rebuilder.hpp"

#include "actors/state/upkeep/compaction_table.hpp"
#include "actors/streams/live/stream_holes.hpp"

#include <set>

namespace cairn::actors {

bool pack_rebuilder::takes(const storage::run& r) {
  if (std::ranges::binary_search(left_out_, r.stream)) return false;
  if (r.is_gap() && r.first_position() < lost_.end() && r.position >= lost_.end())
    long_gaps_.push_back(r);
  if (r.position < next_ || r.end_position() > std::min(lost_.end(), plan_.end) ||
      !is_in_times_of(lost_, r))
    return false;
  if (!r.is_gap()) next_ = r.end_position();
  positions_.push_back(r.position);
  std::uint64_t& taken = taken_[r.stream];
  taken = std::max(taken, r.end_offset());
  return true;
}

status pack_rebuilder::run(std::uint64_t step_bytes) {
  if (plan_.skips_compacted) {
    left_out_ = node_.with_state(
        [](const stream_state& state) { return state.compaction().streams_after(0); });
  }
  for (const pack_row& source : plan_.sources) {
    live_scan scan = node_.scan_of(*source);
    scan.keep_only([this](const storage::run& r) { return takes(r); });
    // An operator may have deleted it, because it was damaged.
    if (status added = to_.add(scan, step_bytes); !added && added.code() != errc::not_found)
      return added;
  }
  return plan_.takes_long_gaps && !long_gaps_.empty() ? add_long_gaps() : status();
}

status pack_rebuilder::add_long_gaps() {
  const auto own = own_next_rows();
  if (!own) return own.error();
  std::ranges::sort(positions_);
  for (storage::run gap : long_gaps_) {
    const auto found = own->find(gap.stream);
    if (found == own->end()) continue;
    const storage::run& next = found->second;
    std::uint64_t& taken = taken_[gap.stream];
    const auto take = [&](const storage::run& r) {
      // Another row at its position shows a fork.
      if (r.end_offset() <= taken || std::ranges::binary_search(positions_, r.position)) return;
      to_.add_gap(r);
      taken = r.end_offset();
    };
    // The stream's last run before `next` may be in another missing pack, which then gets the gap.
    if (next.previous >= lost_.end()) continue;
    if (next.previous >= lost_.begin() && end_gap_before(gap, next)) {
      gap.time_ms = std::min(gap.time_ms, lost_.last_ms());  // or the pack would expire late
      take(gap);
    }
    // Other members may have split this one, so that their rows lead into the pack.
    if (next.is_gap() && next.first_position() < lost_.end()) take(next);
  }
  return {};
}

result<pack_rebuilder::rows_by_stream> pack_rebuilder::own_next_rows() const {
  rows_by_stream rows;
  std::set<std::uint64_t> wanted;
  node_.with_state([&](const stream_state& state) {
    for (const storage::run& gap : long_gaps_) {
      const auto end = end_of_stream(state, gap.stream);
      if (end && end->previous < lost_.end()) {
        rows[gap.stream] = *end;
      } else if (end) {
        wanted.insert(gap.stream);
      }
    }
  });
  const auto search = [&](live_scan scan) {
    while (!wanted.empty() && scan.next()) {
      for (const storage::run& r : scan.runs_with_dead()) {
        if (wanted.erase(r.stream) != 0) rows[r.stream] = r;
      }
    }
    return scan.outcome();
  };
  const std::uint64_t local_from = node_.local_from();
  for (const pack_row& pack : node_.packs_in(lost_.end(), UINT64_MAX)) {
    if (wanted.empty() || pack->begin() >= local_from) break;
    const auto is_this = [&](const pack_row& other) { return other->token() == pack->token(); };
    if (pack->file_bytes() == 0 || std::ranges::any_of(missing_, is_this)) continue;
    const status searched = search(node_.scan_of(*pack));
    if (!searched && searched.code() != errc::not_found) return searched.error();
  }
  if (const status searched = search(node_.scan_from(lost_.end())); !searched)
    return searched.error();
  // Checked last, because the scan skips silently what the node has left to the bucket.
  if (node_.local_from() != local_from)
    return error{errc::unavailable, "this node has removed some files meanwhile"};
  return rows;
}

}  // namespace cairn::actors
