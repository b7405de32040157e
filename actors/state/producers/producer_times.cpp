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
  if (highest_ms != before.highest_ms)
    all_.edit_or_add(stream_id) = {before.first_offset, highest_ms};
  return static_cast<std::uint64_t>(highest_ms);
}

std::string producer_times::format::save(const index& known) {
  v1::ProducerTimesRow row;
  row.set_first_offset(known.first_offset);
  row.set_highest_ms(known.highest_ms);
  return row.SerializeAsString();
}

bool producer_times::format::load(std::uint64_t /*number*/, std::string_view body, index& known) {
  v1::ProducerTimesRow row;
  if (!parse_row(body, row)) return false;
  known = {row.first_offset(), row.highest_ms()};
  return known.highest_ms >= 1;
}

}  // namespace cairn::actors
