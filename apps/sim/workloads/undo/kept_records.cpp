#include "apps/sim/workloads/undo/kept_records.hpp"

#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/history_table.hpp"
#include "actors/streams/live/live_scan.hpp"

namespace cairn::sim {

std::string find_lost_record(const actors::applied_streams& node, const removal_book& removals,
                             const model& records) {
  if (removals.oldest() == nullptr) return {};
  const std::uint64_t begin = node.tables()->local_from;
  const std::uint64_t end = node.summary().applied.next_position.value();
  std::vector<bool> is_stored(end);
  actors::live_scan scan(node, 0, end);
  while (scan.next()) {
    for (const storage::run& r : scan.runs_with_dead()) {
      for (auto at = r.position + r.cut; !r.is_gap() && at < std::min(r.end_position(), end); ++at)
        is_stored[at] = true;
    }
  }
  if (!scan.outcome()) return {};
  const auto is_dropped = [&node](std::uint64_t at) {
    return node.with_state([at](const actors::stream_state& state, const auto&) {
      const auto packs = state.history().packs_in(at, at + 1);
      return !packs.empty() && packs.front()->file_bytes() == 0;
    });
  };
  for (const auto& [number, one] : removals.all()) {
    if (one.has_ended) continue;
    for (const auto& [id, was] : one.streams) {
      const model::stream& s = *records.find(id);
      const std::uint64_t position = one.row->position();
      for (std::uint64_t offset = removals.kept_from(one, id); offset < s.lowest; ++offset) {
        const std::uint64_t at = s.records[offset].position;
        if (at >= std::min(end, position)) break;
        if (((at < begin || is_stored[at]) && !is_dropped(at)) || s.fates.is_dead(offset) ||
            s.fates.of(offset).decided > position)
          continue;
        return fmt::format(
            "has cleaned offset {} of {} (position {}), which the removal at {} keeps", offset,
            was.name, at, position);
      }
    }
  }
  return {};
}

std::string find_needless_record(const actors::applied_streams& node, const model& records) {
  actors::live_scan scan(node, 0, node.summary().applied.next_position.value());
  while (scan.next()) {
    for (const actors::live_run& r : scan.runs()) {
      const model::stream* const s = records.find(r.stream);
      if (s != nullptr && r.range && r.range.first < s->lowest)
        return fmt::format("keeps offset {} of stream {} without a removal", r.range.first,
                           r.stream);
    }
  }
  return {};
}

}  // namespace cairn::sim
