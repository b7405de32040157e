#include "actors/state/streams/floor_steps.hpp"

#include "proto/cairn/v1/state.pb.h"

namespace cairn::actors {

void floor_steps::put(std::uint64_t stream_id, const lag& now) {
  CAIRN_CHECK(now.kept_bytes <= now.named_bytes && now.named_bytes <= now.exact_bytes,
              "the floor of stream {} would fall", stream_id);
  all_[stream_id] = now;
  queue_.emplace(now.due_ms, stream_id);
}

void floor_steps::raise(std::uint64_t stream_id, std::uint64_t from_bytes, std::uint64_t to_bytes,
                        unix_ms log_ms) {
  if (!all_.contains(stream_id))
    put(stream_id, {from_bytes, to_bytes, to_bytes, log_ms + k_step_ms});
  lag& now = all_[stream_id];
  now.exact_bytes = std::max(now.exact_bytes, to_bytes);
  changed_.insert(stream_id);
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
  const lag* const known = all_.find(stream_id);
  if (known == nullptr) return;
  queue_.erase({known->due_ms, stream_id});
  all_.erase(stream_id);
  changed_.insert(stream_id);
}

void floor_steps::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void floor_steps::take_slice(state_rows& to) {
  const auto put_row = [&](std::uint64_t id) {
    const lag* const known = all_.find(id);
    if (known == nullptr) return to.add(row_subkind::floor_step, id, std::nullopt);
    v1::FloorStepRow row;
    row.set_kept_bytes(known->kept_bytes);
    row.set_named_bytes(known->named_bytes);
    row.set_exact_bytes(known->exact_bytes);
    row.set_due_ms(known->due_ms);
    to.add(row_subkind::floor_step, id, row.SerializeAsString());
  };
  take_changed(changed_, to, put_row);
  sweep_.take(all_, to, put_row);
}

bool floor_steps::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                          varint_reader& from) {
  if (subkind != row_subkind::floor_step) return false;
  v1::FloorStepRow row;
  if (!row.ParseFromString(body) || row.kept_bytes() > row.named_bytes() ||
      row.named_bytes() > row.exact_bytes() || all_.contains(number)) {
    from.fail();
  } else {
    put(number, {row.kept_bytes(), row.named_bytes(), row.exact_bytes(), row.due_ms()});
  }
  return true;
}

}  // namespace cairn::actors
