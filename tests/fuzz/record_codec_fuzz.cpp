// A record batch as it may come from a disk or a peer: taken or refused exactly as the generated
// classes do it, and never read beyond its end.
#include "proto/cairn/v1/record.pb.h"
#include "proto/record_walk.hpp"
#include "storage/base/check.hpp"
#include "tests/support/record_reference.hpp"

#include <cstdint>
#include <string_view>
#include <vector>

extern "C" int record_codec_fuzz(const std::uint8_t* data, std::size_t size) {
  using namespace cairn;
  static auto* const k_quiet = google::protobuf::SetLogHandler(nullptr);
  (void)k_quiet;
  v1::RecordBatch expected;
  const bool parses = testing::parse_records({reinterpret_cast<const char*>(data), size}, expected);
  proto::batch_reader reader({reinterpret_cast<const std::byte*>(data), size});
  proto::record_view record;
  int count = 0;
  std::vector<std::uint64_t> places;
  while (reader.next(record)) {
    places.push_back(reader.position() - 1);
    if (parses) {
      const auto& one = expected.records(count);
      CAIRN_CHECK(as_text(record.value) == one.value(), "value of record {}", count);
      CAIRN_CHECK(record.key.has_value() == one.has_key(), "key of record {}", count);
      CAIRN_CHECK(static_cast<int>(record.headers.size()) == one.headers_size(), "headers of {}",
                  count);
      int h = 0;
      for (auto header = record.headers.begin(); header != proto::header_range::end(); ++header) {
        CAIRN_CHECK(header->name == one.headers(h).name(), "header {} of {}", h, count);
        CAIRN_CHECK(as_text(header->value) == one.headers(h).value(), "header {} of {}", h, count);
        ++h;
      }
      CAIRN_CHECK(record.content_type == one.content_type(), "content type of {}", count);
    }
    ++count;
  }
  CAIRN_CHECK(reader.ok() == parses, "taken: {}, by the generated classes: {}", reader.ok(),
              parses);
  if (parses) CAIRN_CHECK(count == expected.records_size(), "{} records", count);

  // The frame claims one offset more than can be read, so the walk must fail after the last record.
  if (reader.position() >= UINT32_MAX) return 0;
  const auto good = static_cast<std::uint32_t>(reader.position());
  const auto bytes =
      shared_bytes::copy_of(byte_span(reinterpret_cast<const std::byte*>(data), size));
  const record_frame frame{record_offset(7), good + 1, 0, {}, {}, bytes, record_offset(107)};
  const std::uint64_t from = size % frame.record_count;
  proto::record_walk walk(frame, frame.base_offset.plus(from));
  for (const std::uint64_t place : places) {
    if (place < from) continue;
    const auto before = walk.here();
    const record_offset next = frame.base_offset.plus(place);
    CAIRN_CHECK(walk.next(record) && walk.offset() == next && walk.position() == next.plus(100),
                "at {}", place);
    const record_frame part = walk.slice(before, walk.here());
    const auto sliced = proto::count_records(part.payload.span());
    CAIRN_CHECK(sliced.ok() && *sliced == part.record_count, "the slice at {}", place);
  }
  CAIRN_CHECK(!walk.next(record) && !walk.ok(), "goes on at {}", walk.offset().value());
  return 0;
}
