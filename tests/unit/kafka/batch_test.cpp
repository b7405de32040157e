#include "net/kafka/batch.hpp"

#include "net/kafka/codecs.hpp"
#include "net/kafka/wire.hpp"
#include "storage/sim/sim_random.hpp"

#include <doctest/doctest.h>

namespace cairn::net::kafka {
namespace {

/// With all that Kafka can tell apart: null and empty, repeated header names, and any time.
proto::encoded_records random_records(testing::sim_random& random) {
  static const std::string k_binary(300, '\xff');
  const auto bytes = [&] { return as_byte_span(k_binary).first(1 + random.below(300)); };
  proto::batch_encoder all;
  for (std::uint64_t left = 1 + random.below(70); left > 0; --left) {
    std::vector<proto::header_view> headers(random.below(3));
    for (proto::header_view& header : headers) {
      header = {random.coin() ? "" : "h", {}, random.coin()};
      if (!header.is_null && random.coin()) header.value = bytes();
    }
    const bool tombstone = random.one_in(4);
    proto::new_record record{
        tombstone ? byte_span() : bytes(), {}, headers, proto::value_kind::bytes, {}};
    if (random.coin()) record.key = random.coin() ? byte_span() : bytes();
    record.producer_time_ms = static_cast<std::int64_t>(random.next() >> random.below(64));
    record.tombstone = tombstone;
    all.append(record);
  }
  return all.finish();
}

std::string batch_of(const proto::encoded_records& records) {
  std::string bytes;
  batch_writer to(bytes, false);
  proto::batch_reader from(records.payload.span());
  for (proto::record_view record; from.next(record);)
    REQUIRE(to.add(record, record_offset(from.position()), 1, SIZE_MAX));
  to.finish();
  return bytes;
}

std::string batch_of(std::string_view value) {
  proto::batch_encoder one;
  one.append(as_byte_span(value), proto::value_kind::bytes);
  return batch_of(one.finish());
}

TEST_CASE("crc32c: gives the known values") {
  CHECK(crc32c("") == 0);
  CHECK(crc32c("123456789") == 0xe306'9283);
  CHECK(crc32c(std::string(32, '\0')) == 0x8a91'36aa);
  CHECK(crc32c(std::string(32, '\xff')) == 0x62a8'ab43);
}

TEST_CASE("crc32c: agrees with the bitwise definition at every length") {
  testing::sim_random random(1);
  std::string bytes;
  for (std::uint32_t crc = ~0U; bytes.size() < 100;) {
    bytes += static_cast<char>(random.next());
    crc ^= static_cast<unsigned char>(bytes.back());
    for (int bit = 0; bit < 8; ++bit)
      crc = crc >> 1U ^ (crc & 1U) * 0x82f6'3b78U;
    CHECK(crc32c(bytes) == ~crc);
  }
}

TEST_CASE("decode_batch: gives the records that batch_writer was given") {
  for (std::uint64_t seed = 0; seed < 100; ++seed) {
    CAPTURE(seed);
    testing::sim_random random(seed);
    const proto::encoded_records sent = random_records(random);
    const produced_batch found = decode_batch(batch_of(sent), {});
    CHECK(found.records.record_count == sent.record_count);
    CHECK(found.records.payload.text() == sent.payload.text());
    CHECK_FALSE(found.producer);
  }
}

TEST_CASE("decode_batch: a truncation or a changed bit is a corrupt message") {
  const std::string good = batch_of("value");
  for (std::size_t size = 1; size < good.size(); ++size)
    CHECK(decode_batch(good.substr(0, size), {}).refused.code == error_code::corrupt_message);
  constexpr std::size_t k_checksum_at = 17;
  for (std::size_t at = k_checksum_at; at < good.size(); ++at) {
    std::string bad = good;
    bad[at] ^= 1;
    CHECK(decode_batch(bad, {}).refused.code == error_code::corrupt_message);
  }
}

TEST_CASE("decode_batch: follows the topic's rules") {
  const std::string bytes = batch_of("value");
  CHECK_FALSE(decode_batch(bytes, {.max_record_bytes = 5}).refused);
  CHECK(decode_batch(bytes, {.max_record_bytes = 4}).refused.code == error_code::message_too_large);
  CHECK(decode_batch(bytes, {.needs_keys = true}).refused.code == error_code::invalid_record);
}

TEST_CASE("batch_writer: a record that does not fit changes nothing") {
  const std::string one = batch_of("");
  std::string bytes;
  batch_writer to(bytes, false);
  CHECK_FALSE(to.add({}, record_offset(1), 1, one.size() - 1));
  CHECK(bytes.empty());
  CHECK(to.add({}, record_offset(1), 1, one.size()));
  CHECK_FALSE(to.add({}, record_offset(2), 1, one.size()));
  to.finish();
  CHECK(bytes == one);
}

/// The first and last offset of each batch.
using batch_spans = std::vector<std::pair<std::int64_t, std::int64_t>>;

batch_spans spans_of(const std::string& bytes) {
  batch_spans all;
  for (std::size_t at = 0; at < bytes.size(); at += 12 + load_be<std::uint32_t>(&bytes[at + 8])) {
    const auto base = load_be<std::int64_t>(&bytes[at]);
    all.emplace_back(base, base + load_be<std::int32_t>(&bytes[at + 23]));
  }
  return all;
}

TEST_CASE("batch_writer: a batch spans gaps, but never more offsets than 31 bits can count") {
  constexpr std::int64_t k_far = std::int64_t{1} << 33U;
  std::string bytes;
  batch_writer to(bytes, false);
  for (const record_offset offset : {record_offset(3), record_offset(900), record_offset(k_far)})
    CHECK(to.add({}, offset, 1, SIZE_MAX));
  CHECK(to.add_gap(record_offset(k_far + 1), record_offset(2 * k_far), gap_form::empty_batch,
                   SIZE_MAX));
  const batch_spans expected{{3, 900}, {k_far, k_far}, {2 * k_far - INT32_MAX, 2 * k_far - 1}};
  CHECK(spans_of(bytes) == expected);
}

TEST_CASE("batch_writer: the marker of a gap is at its last offset, if it fits") {
  std::string bytes;
  batch_writer to(bytes, true);
  CHECK_FALSE(to.add_gap(record_offset(5), record_offset(9), gap_form::control_batch, 77));
  CHECK(bytes.empty());
  CHECK(to.add_gap(record_offset(5), record_offset(9), gap_form::control_batch, 78));
  CHECK(spans_of(bytes) == batch_spans(1, {8, 8}));
}

TEST_CASE("compress_batches: keeps the records, and leaves alone what would not shrink") {
  std::string gap;
  REQUIRE(batch_writer(gap, false).add_gap({}, record_offset(5), gap_form::control_batch, 1000));
  const std::string rest = batch_of("x") + gap;
  const std::string large = batch_of(std::string(200'000, 'v'));
  for (const codec format : {codec::gzip, codec::snappy, codec::lz4, codec::zstd}) {
    const std::string all = compress_batches(format, large + rest);
    CHECK(all.size() < large.size() / 10);
    REQUIRE(all.ends_with(rest));
    CHECK((decode_batch(all.substr(0, all.size() - rest.size()), {}).records.payload.text() ==
           decode_batch(large, {}).records.payload.text()));
  }
}

}  // namespace
}  // namespace cairn::net::kafka
