#include "proto/record_walk.hpp"

#include <bitset>
#include <doctest/doctest.h>
#include <rapidcheck.h>

namespace cairn::proto {
namespace {

/// Each value is "OFFSET@POSITION".
record_frame labelled_frame(std::uint64_t offset, std::uint64_t position, std::uint32_t count) {
  batch_encoder encoder;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::string label = fmt::format("{}@{}", offset + i, position + i);
    encoder.append(as_byte_span(label), value_kind::text);
  }
  return {record_offset(offset),  count, 0, {}, {}, encoder.finish().payload,
          record_offset(position)};
}

/// Counts the records up to the first whose label differs from what the walk says.
std::uint64_t count_labelled(record_walk& walk) {
  std::uint64_t count = 0;
  for (record_view record; walk.next(record); ++count) {
    const std::string label = fmt::format("{}@{}", walk.offset().value(), walk.position().value());
    if (as_text(record.value) != label) break;
  }
  return count;
}

/// Unlike inRange() alone, it uses the whole range from the first case on.
std::uint32_t any_between(std::uint32_t least, std::uint32_t most) {
  return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange(least, most + 1));
}

TEST_CASE("record_walk: numbers the records from any start, however frames divide them") {
  const bool good = rc::check([] {
    const std::uint32_t first = any_between(0, 1000);
    std::uint32_t end = first;
    std::vector<record_frame> frames;
    for (std::uint32_t left = any_between(0, 5); left > 0; --left) {
      frames.push_back(labelled_frame(end, std::uint64_t{end} * 3, any_between(1, 6)));
      end += frames.back().record_count;
    }
    const std::uint32_t from = any_between(first, end);
    record_walk walk(frames, record_offset(from));
    const std::uint64_t count = count_labelled(walk);
    RC_ASSERT(count == std::uint64_t{end} - from);
    RC_ASSERT(walk.next_offset().value() == std::uint64_t{end});
    RC_ASSERT(walk.ok());
    RC_ASSERT(walk.at_end());
  });
  CHECK(good);
}

TEST_CASE("record_walk: passes gaps inside and between frames, from any start") {
  for (std::uint32_t kept = 0; kept < 32; ++kept) {  // a bit for each record of the first frame
    std::vector<record_frame> frames{labelled_frame(0, 20, 5), labelled_frame(7, 30, 1)};
    const auto is_removed = [&](std::uint64_t i, const record_view&) {
      return (kept >> i & 1U) == 0;
    };
    REQUIRE(remove_records(frames[0].payload, is_removed).ok());
    for (std::uint32_t from = 0; from < 8; ++from) {
      record_walk walk(frames, record_offset(from));
      CHECK(count_labelled(walk) == std::bitset<5>(kept >> from).count() + 1);
      CHECK(place_after(walk, {.searched_to = record_offset(9)}).value() == 9);
    }
  }
}

TEST_CASE("record_walk: slices keep their numbers and share the payload") {
  const record_frame whole = labelled_frame(10, 50, 6);
  record_walk walk(whole, record_offset(12));
  const auto first = walk.here();
  byte_span encoded;
  REQUIRE(walk.next(encoded));
  const std::vector<record_frame> parts{walk.slice(first, walk.here()), walk.slice(walk.here())};
  CHECK(parts[0].payload.text() == labelled_frame(12, 52, 1).payload.text());
  CHECK((parts[0].payload.span().data() == whole.payload.span().data() + first.byte));
  CHECK(covers(parts[1], record_offset(13), 3));
  CHECK_FALSE(covers(parts[1], record_offset(13), 4));
  CHECK_FALSE(covers(parts[1], record_offset(12), 1));
  record_walk again(parts, record_offset(12));
  CHECK(count_labelled(again) == 4);
}

TEST_CASE("record_walk: in the log, offsets may jump and an event is one step") {
  const std::vector<record_frame> frames{labelled_frame(7, 20, 0), labelled_frame(9, 21, 2),
                                         labelled_frame(0, 30, 1)};
  record_walk walk(frames);
  record_view record;
  REQUIRE(walk.next(record));
  CHECK(walk.is_event());
  CHECK(walk.position().value() == 20);
  CHECK_FALSE(walk.at_end());
  CHECK(count_labelled(walk) == 3);
  CHECK(walk.ok());
}

TEST_CASE("record_walk: ends for good at a record that it cannot read") {
  std::vector<record_frame> frames{labelled_frame(0, 0, 3), labelled_frame(3, 3, 1)};
  SUBCASE("a skip beyond its frame") {
    std::string payload(labelled_frame(0, 0, 2).payload.text());
    put_skip(payload, 2);
    frames[0].payload = shared_bytes::from(std::move(payload));
  }
  SUBCASE("too few records") {
    frames[0].payload = labelled_frame(0, 0, 2).payload;
  }
  SUBCASE("a torn record") {
    frames[0].payload = frames[0].payload.slice(0, frames[0].payload.size() - 1);
  }
  record_walk walk(frames, record_offset(0));
  CHECK(count_labelled(walk) == 2);
  CHECK(count_labelled(walk) == 0);
  CHECK(walk.next_offset().value() == 2);
  REQUIRE_FALSE(walk.ok());
  CHECK((walk.failure().code == errc::corruption));
}

}  // namespace
}  // namespace cairn::proto
