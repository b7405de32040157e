#include "actors/streams/live/liveness.hpp"

#include "actors/state/compaction_table.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/transaction_table.hpp"
#include "storage/base/checksum.hpp"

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

live_range liveness::of(const storage::run& r) const {
  if (r.stream == storage::k_event_stream) return of(r, state_.floor_of_events());
  const auto* const s = state_.find(r.stream);
  live_range range = s == nullptr ? live_range{} : of(r, state_.floor_of(*s));
  if (!range) return range;
  // A run is wholly inside or outside a transaction.
  range.is_gap = state_.transactions().aborted().contains(r.stream, range.first);
  range.purged_below = state_.compaction().of(r.stream).purged_offset;
  return range;
}

bool liveness::can_expire(const storage::run& r) const {
  const auto* const s = state_.find(r.stream);
  const stream_settings keep = s == nullptr ? stream_settings{} : s->settings();
  return (keep.retention_ms | keep.retention_bytes | keep.retention_records) != 0;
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
