#include "apps/move/run_builder.hpp"

#include "net/kafka/batch.hpp"
#include "net/text/scan.hpp"

namespace cairn::moving {
namespace {

constexpr std::size_t k_run_bytes = 256 * k_kib_bytes;
// All records of a run have the time of its newest, for retention and for reads by time.
constexpr unix_ms k_run_span_ms = 1000;
constexpr std::uint64_t k_gap_offsets_max = std::uint64_t{1} << 30U;

}  // namespace

std::string fault_of_record(const proto::new_record& record) {
  if (const std::uint64_t size = size_of(record); size > net::kafka::k_batch_bytes_max)
    return fmt::format("it has {} bytes, and the limit is {}", size, net::kafka::k_batch_bytes_max);
  if (record.headers.size() > net::kafka::k_headers_max)
    return fmt::format("it has over {} headers", net::kafka::k_headers_max);
  const bool are_text =
      std::ranges::all_of(record.headers, net::is_utf8, &proto::header_view::name);
  return are_text ? "" : "the name of a header is not UTF-8";
}

status run_builder::add(copy_place& to, std::uint64_t offset, proto::new_record record) {
  CAIRN_CHECK(offset >= to.next, "offset {} is below {}", offset, to.next);
  // A record without a time counts as new, so that retention takes none early.
  const std::int64_t own_ms = record.producer_time_ms.value_or(-1);
  to.time_ms = std::max(to.time_ms, own_ms <= 0 ? now_ms_ : std::min(own_ms, now_ms_));
  const std::uint64_t gap = offset - to.next;
  const std::size_t bytes = head_.size() + tail_.size_bytes();
  const bool joins = run_.count != 0 && run_.stream == to.stream && bytes < k_run_bytes &&
                     run_.count + gap <= bytes &&
                     to.time_ms - first_ms_ <= (to.shows_log_time ? 0 : k_run_span_ms);
  if (!joins) {
    if (auto added = add_gap(to, offset); !added) return added;
    run_.stream = to.stream;
    run_.offset = offset;
    first_ms_ = to.time_ms;
  } else if (gap != 0) {
    head_ += tail_.finish().payload.text();
    proto::put_skip(head_, gap);
  }
  const std::string_view value = as_text(record.value);
  record.kind = record.tombstone ? proto::value_kind::bytes
                                 : net::kafka::kind_of_value(value, value.data() + value.size());
  tail_.append(record);
  to.next = offset + 1;
  run_.count = to.next - run_.offset;
  run_.time_ms = to.time_ms;
  return {};
}

status run_builder::end_at(copy_place& to, std::uint64_t end) {
  if (to.next >= end) return {};
  // Retention would move the first offset past an old gap. But with LogAppendTime, a new one would
  // change the timestamps of the records that follow.
  if (to.time_ms == 0) to.time_ms = to.shows_log_time ? 1 : now_ms_;
  return add_gap(to, end);
}

status run_builder::add_gap(copy_place& to, std::uint64_t end) {
  status taken = flush();
  while (taken && to.next < end) {
    const std::uint64_t count = std::min(end - to.next, k_gap_offsets_max);
    taken = take_({to.stream, to.next, count, 0, to.time_ms, {}, true});
    to.next += count;
  }
  return taken;
}

status run_builder::flush() {
  if (run_.count == 0) return {};
  run_.sparse = !head_.empty();
  run_.bytes = tail_.finish().payload;
  if (run_.sparse) {
    head_ += run_.bytes.text();
    run_.bytes = shared_bytes::from(std::exchange(head_, {}));
  }
  CAIRN_CHECK(run_.count <= run_.bytes.size(), "a run of {} offsets is too sparse", run_.count);
  return take_(std::exchange(run_, {}));
}

}  // namespace cairn::moving
