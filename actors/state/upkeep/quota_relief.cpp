#include "actors/state/upkeep/quota_relief.hpp"

namespace cairn::actors {

void quota_relief::take_due(due_commands& to) {
  constexpr int k_looks_max = 4096;
  constexpr unix_ms k_pause_ms = 2000;
  if (quotas_.empty() || (looks_from_ == 0 && std::abs(to.now.log_ms - looked_ms_) < k_pause_ms))
    return;
  looked_ms_ = to.now.log_ms;
  v1::CompactionCommand c;
  const auto& all = compaction_.all();
  auto it = quotas_.any_is_near() ? all.lower_bound(looks_from_) : all.end();
  for (int i = 0; i < k_looks_max && it != all.end(); ++i, ++it) {
    const v1::CompactionRow& row = it->second.row;
    const stream_row* const s =
        row.slices().empty() || row.is_hurried() ? nullptr : streams_.find(it->first);
    if (s == nullptr || !quotas_.is_near(s->name)) continue;
    std::uint64_t dirty_bytes = 0;
    for (const auto& slice : row.slices())
      dirty_bytes += slice.bytes();
    // A prefix may stay near its quota for good, so not every append is worth a rewrite.
    if (dirty_bytes >= row.clean_bytes() / 20 || quotas_.reached_by(s->name))
      c.mutable_hurry()->add_stream_ids(s->id);
  }
  looks_from_ = it == all.end() ? 0 : it->first;
  if (c.has_hurry()) to.add({.what = proto::op::compaction{c.SerializeAsString()}});
}

}  // namespace cairn::actors
