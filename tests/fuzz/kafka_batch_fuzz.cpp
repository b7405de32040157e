// The first byte chooses the topic's rules; the rest is a Kafka record batch. The records of a
// batch that is taken come back unchanged when they are written as for a consumer.
#include "net/kafka/batch.hpp"
#include "net/kafka/codecs.hpp"
#include "net/kafka/wire.hpp"
#include "proto/record_times.hpp"

namespace kafka_batch_fuzzer {

using namespace cairn;
using namespace cairn::net::kafka;

/// Mutations would rarely get past the length and the checksum.
void repair(std::string& batch) {
  if (batch.size() < 21) return;
  store_be(batch.data() + 8, static_cast<std::uint32_t>(batch.size() - 12));
  store_be(batch.data() + 17, crc32c(std::string_view(batch).substr(21)));
}

/// The quick reader of times agrees with the full one.
void check_times(byte_span records, bool keeps_times) {
  std::int64_t highest_ms = 0;
  proto::batch_reader from(records);
  for (proto::record_view record; from.next(record);)
    highest_ms = std::max(highest_ms, time_of(record, 1, false));
  CAIRN_CHECK(proto::highest_time(records, 1) == highest_ms &&
                  proto::starts_with_producer_time(records) == keeps_times,
              "the highest time is {}", highest_ms);
}

extern "C" int kafka_batch_fuzz(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const batch_rules rules{.max_record_bytes = (data[0] & 1U) != 0 ? 20 : k_mib_bytes,
                          .needs_keys = (data[0] & 2U) != 0,
                          .keeps_times = (data[0] & 4U) == 0};
  std::string bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  CAIRN_CHECK(proto::highest_time(as_byte_span(bytes), 1) >= 0, "it takes any bytes");
  if (data[0] < 0xf0) repair(bytes);
  const produced_batch first = decode_batch(bytes, rules);
  CAIRN_CHECK(static_cast<bool>(first.refused) == (first.records.record_count == 0),
              "a batch must have either records or an error");
  if (first.refused) return 0;
  check_times(first.records.payload.span(), rules.keeps_times);
  CAIRN_CHECK(skip_batch(bytes).producer.has_value() == first.producer.has_value(),
              "skip_batch() sees another producer");

  std::string fetched;
  batch_writer to(fetched, !rules.keeps_times);
  proto::batch_reader from(first.records.payload.span());
  for (proto::record_view record; from.next(record);)
    CAIRN_CHECK(to.add(record, record_offset(from.position()), 1, SIZE_MAX), "there is no room");
  to.finish();
  CAIRN_CHECK(from.ok() && from.position() == first.records.record_count, "records are lost");
  const produced_batch second = decode_batch(fetched, rules);
  // Times are written relative to the first record's, which may take more bytes.
  if (second.refused && fetched.size() > k_batch_bytes_max) return 0;
  CAIRN_CHECK(second.records.payload.text() == first.records.payload.text(),
              "the records have changed: {}", second.refused.message.value_or(""));
  return 0;
}

}  // namespace kafka_batch_fuzzer
