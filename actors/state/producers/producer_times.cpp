#include "actors/state/producers/producer_times.hpp"

#include "proto/cairn/v1/state.pb.h"
#include "proto/record_times.hpp"

namespace cairn::actors {

std::uint64_t producer_times::add(std::uint64_t stream_id, std::uint64_t offset, byte_span records,
                                  unix_ms log_ms, bool begins) {
  const index* const known = all_.find(stream_id);
  if (known == nullptr && !begins && !proto::starts_with_producer_time(records)) return 0;
  const index before = known == nullptr ? index{offset, 0} : *known;
  const unix_ms highest_ms =
      std::max({unix_ms{1}, before.highest_ms, proto::highest_time(records, log_ms)});
  if (highest_ms != before.highest_ms) {
    all_[stream_id] = {before.first_offset, highest_ms};
    changed_.insert(stream_id);
  }
  return static_cast<std::uint64_t>(highest_ms);
}

void producer_times::remove(std::uint64_t stream_id) {
  if (all_.contains(stream_id)) changed_.insert(stream_id);
  all_.erase(stream_id);
}

void producer_times::mark_all_changed() {
  changed_.clear();
  sweep_.start();
}

void producer_times::take_slice(state_rows& to) {
  const auto put_row = [&](std::uint64_t id) {
    const index* const known = all_.find(id);
    if (known == nullptr) return to.add(row_subkind::producer_times, id, std::nullopt);
    v1::ProducerTimesRow row;
    row.set_first_offset(known->first_offset);
    row.set_highest_ms(known->highest_ms);
    to.add(row_subkind::producer_times, id, row.SerializeAsString());
  };
  take_changed(changed_, to, put_row);
  sweep_.take(all_, to, put_row);
}

bool producer_times::restore(row_subkind subkind, std::uint64_t number, const std::string& body,
                             varint_reader& from) {
  if (subkind != row_subkind::producer_times) return false;
  v1::ProducerTimesRow row;
  if (!row.ParseFromString(body) || row.highest_ms() < 1) from.fail();
  all_[number] = {row.first_offset(), row.highest_ms()};
  return true;
}

}  // namespace cairn::actors
