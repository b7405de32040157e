#include "actors/streams/live/liveness.hpp"

#include "actors/state/stream_state.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/checksum.hpp"

namespace cairn::actors {

live_range liveness::of(const storage::run& r) const {
  if (r.stream == storage::k_event_stream) return of(r, state_.floor_of_events());
  const auto* const s = state_.find(r.stream);
  return s == nullptr ? live_range{} : of(r, state_.floor_of(*s));
}

bool liveness::can_expire(const storage::run& r) const {
  const auto* const s = state_.find(r.stream);
  const stream_settings keep = s == nullptr ? stream_settings{} : s->settings();
  return (keep.retention_ms | keep.retention_bytes | keep.retention_records) != 0;
}

std::uint64_t bytes_in(const storage::run& r, live_range range) {
  return range ? r.size - r.size * records_below(r, range.first) / (r.count - r.cut) : 0;
}

void cut_to(live_range range, storage::run& r, shared_bytes& bytes) {
  CAIRN_CHECK(range && range.end == r.offset + r.count, "a run can lose only its first records");
  const std::uint64_t records = records_below(r, range.first);
  proto::batch_reader rest(bytes.span());
  if (records == 0 || !rest.skip(records)) return;
  const std::uint64_t gone_bytes = r.size - rest.rest().size();
  r.cut += records;
  r.bytes_before += gone_bytes;
  r.size -= gone_bytes;
  bytes = bytes.slice(gone_bytes, r.size);
  r.checksum = checksum32(bytes.span());
}

}  // namespace cairn::actors
