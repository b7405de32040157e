#include "apps/sim/workloads/tenants/usage_book.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/topic.hpp"

namespace cairn::sim {

void usage_book::apply(const raft::entry& e) {
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);) {
    for (const proto::command& part : write) {
      const std::size_t end = places_.size() + part.positions();
      if (part.is<proto::op::append>() && !part.body().records.empty()) {
        proto::batch_reader reader(part.body().records);
        const auto at = [&] {
          return static_cast<std::uint64_t>(reader.rest().data() - e.payload.data());
        };
        byte_span record;
        for (std::uint64_t begin = at(); reader.next(record); begin = at())
          places_.push_back({e.index, begin, at()});
      }
      places_.resize(end);
    }
  }
}

usage_bounds usage_book::of(std::string_view prefix, std::uint64_t local_from) const {
  usage_bounds sum;
  for (const auto& [name, id] : model_.ids()) {
    const model::stream& s = *model_.find(id);
    if (prefix_selects(prefix, name)) add(s, std::max(s.lowest, s.offset_at(local_from)), sum);
  }
  return sum;
}

void usage_book::add(const model::stream& s, std::uint64_t first, usage_bounds& to) const {
  constexpr std::uint64_t k_skip_bytes_max = 4;
  const auto place_of = [&](std::uint64_t offset) { return places_[s.records[offset].position]; };
  const auto may_share_run = [&](std::uint64_t offset) {  // with the record before it
    return offset > 0 && offset < s.records.size() &&
           s.records[offset].position == s.records[offset - 1].position + 1 &&
           place_of(offset).entry == place_of(offset - 1).entry;
  };
  std::uint64_t offset = first;
  while (may_share_run(offset))
    --offset;
  for (bool is_cut = false; offset < s.records.size(); ++offset) {
    is_cut = offset < first || (is_cut && may_share_run(offset));
    const record_fate& fate = s.fates.of(offset);
    if (fate.aborted) continue;
    const place at = place_of(offset);
    // A purged tombstone stays in its file until that is rewritten.
    const bool is_gone = fate.hidden != k_never && !fate.tombstone && offset >= first;
    to.bytes_max += is_gone ? k_skip_bytes_max : at.end - at.begin;
    if (may_share_run(offset)) to.bytes_max += at.begin - place_of(offset - 1).end;
    if (!is_cut && fate.dead == k_never) to.bytes_min += at.end - at.begin;
  }
}

}  // namespace cairn::sim
