#include "apps/sim/workloads/backups/cluster_past.hpp"

#include <algorithm>

namespace cairn::sim {

cursor_offsets cursors_in(const actors::stream_state& state,
                          const actors::stream_state::stream& s) {
  cursor_offsets all;
  for (const cursor_info& one : state.cursors(s, {}))
    all[one.name] = one.offset.value();
  return all;
}

void cluster_past::apply(const raft::entry& e) {
  actors::applied_entry applied;
  std::vector<proto::command> write;
  byte_span rest = e.payload.span();
  const status done = state_.apply(e, applied, [&] {
    CAIRN_CHECK(proto::next_write(rest, write), "entry {} is malformed", e.index.value());
    ends_.push_back({end(), e.timestamp_ms});
    for (const proto::command& part : write)
      ends_.back().position += part.positions();
    note_streams();
    const auto* const trim = write[0].as<proto::op::trim>();
    // A trim of records that have expired changes nothing, and leaves no event.
    const append_outcome& outcome = applied.outcomes.back();
    if (trim == nullptr || outcome.code != errc::none || outcome.replayed) return;
    auto& trimmed = streams_.at(state_.find(write[0].stream)->id).trimmed;
    trimmed.set(end(), std::max(trimmed.at(end()), trim->before_offset));
  });
  CAIRN_CHECK(done.ok(), "{}", done.error().detail);
  for (auto& [id, s] : streams_) {
    if (s.deleted == k_never)
      s.lowest.set(std::min(e.base_offset.value() + 1, end()), model_.find(id)->lowest);
  }
}

void cluster_past::note_streams() {
  for (auto& [id, s] : streams_) {
    if (s.deleted == k_never && state_.find(id) == nullptr) s.deleted = end();
  }
  for (const auto* const s : state_.streams()) {
    stream& known = streams_[s->id];
    if (known.name.empty()) known = {s->name, end()};
    known.cursors.set(end(), cursors_in(state_, *s));
  }
}

std::uint64_t cluster_past::start_of_write(std::uint64_t position) const {
  return std::prev(std::ranges::upper_bound(ends_, position, {}, &write_end::position))->position;
}

unix_ms cluster_past::time_at(std::uint64_t position) const {
  return std::prev(std::ranges::upper_bound(ends_, position, {}, &write_end::position))->time_ms;
}

std::uint64_t cluster_past::position_at(unix_ms time_ms) const {
  return std::prev(std::ranges::upper_bound(ends_, time_ms, {}, &write_end::time_ms))->position;
}

}  // namespace cairn::sim
