#include "actors/state/streams/floor_steps.hpp"

#include "proto/cairn/v1/state.pb.h"

namespace cairn::actors {

void floor_steps::put(std::uint64_t stream_id, const lag& now) {
  CAIRN_CHECK(now.kept_bytes <= now.named_bytes && now.named_bytes <= now.exact_bytes,
              "the floor of stream {} would fall", stream_id);
  all_.put(stream_id, now);
  queue_.emplace(now.due_ms, stream_id);
}

void floor_steps::raise(std::uint64_t stream_id, std::uint64_t from_bytes, std::uint64_t to_bytes,
                        unix_ms log_ms) {
  if (!all_.contains(stream_id))
    put(stream_id, {from_bytes, to_bytes, to_bytes, log_ms + k_step_ms});
  lag& now = all_.edit(stream_id);
  now.exact_bytes = std::max(now.exact_bytes, to_bytes);
}

void floor_steps::advance(unix_ms log_ms) {
  while (is_due(log_ms)) {
    const std::uint64_t id = queue_.begin()->second;
    const lag was = all_.at(id);
    remove(id);
    if (was.named_bytes < was.exact_bytes)
      put(id, {was.named_bytes, was.exact_bytes, was.exact_bytes, log_ms + k_step_ms});
  }
}

void floor_steps::remove(std::uint64_t stream_id) {
  if (const auto gone = all_.erase(stream_id)) queue_.erase({gone->due_ms, stream_id});
}

std::string floor_steps::format::save(const lag& now) {
  v1::FloorStepRow row;
  row.set_kept_bytes(now.kept_bytes);
  row.set_named_bytes(now.named_bytes);
  row.set_exact_bytes(now.exact_bytes);
  row.set_due_ms(now.due_ms);
  return row.SerializeAsString();
}

bool floor_steps::format::load(std::uint64_t /*number*/, std::string_view body, lag& now) {
  v1::FloorStepRow row;
  if (!parse_row(body, row)) return false;
  now = {row.kept_bytes(), row.named_bytes(), row.exact_bytes(), row.due_ms()};
  return now.kept_bytes <= now.named_bytes && now.named_bytes <= now.exact_bytes;
}

status floor_steps::finish_restore() {
  all_.for_each([this](std::uint64_t id, const lag& now) { queue_.emplace(now.due_ms, id); });
  return {};
}

}  // namespace cairn::actors
