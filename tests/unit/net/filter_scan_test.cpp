// What real nodes cannot show without a clock or damage. tests/kafka/filters_test.py has the rest.
#include "net/service/filter_scan.hpp"

#include "proto/record_codec.hpp"

#include <doctest/doctest.h>

namespace cairn::net::scan_test {
namespace {

using std::chrono::seconds;
constexpr steady_time k_begin{};

filter_scan scan_for_one(scan_reach reach, seconds wait) {
  filter_scan scan(*filter_of({"value.n=1"}), reach);
  scan.begin({.wait = wait}, k_begin);
  return scan;
}

/// One record of a stream that has ten.
records_reply step_with(std::uint64_t offset, std::string_view json) {
  proto::batch_encoder encoder;
  encoder.append(as_byte_span(json), proto::value_kind::json);
  return {.start = record_offset(offset),
          .frames = {{record_offset(offset), 1, 0, {}, {}, encoder.finish().payload}},
          .stream_id = 1,
          .searched_to = record_offset(offset + 1),
          .stable = record_offset(10)};
}

}  // namespace

TEST_CASE("filter scan: other records neither end nor prolong the wait of a page") {
  filter_scan scan = scan_for_one(scan_reach::page, seconds(20));
  REQUIRE(scan.add(step_with(9, "{}"), k_begin + seconds(15)).ok());
  CHECK_FALSE(scan.is_ready(k_begin + seconds(19)));
  CHECK(scan.is_ready(k_begin + seconds(20)));
}

TEST_CASE(
    "filter scan: an endless reader reports within a second of the first record that it passes") {
  filter_scan scan = scan_for_one(scan_reach::endless, seconds(15));
  REQUIRE(scan.add(step_with(8, "{}"), k_begin).ok());
  CHECK_FALSE(scan.is_ready(k_begin));
  const steady_time later = k_begin + std::chrono::milliseconds(900);
  REQUIRE(scan.add(step_with(9, "{}"), later).ok());
  CHECK(scan.is_ready(later));
}

TEST_CASE("filter scan: slow steps end a page early") {
  filter_scan scan = scan_for_one(scan_reach::page, seconds(0));
  REQUIRE(scan.add(step_with(0, "{}"), k_begin + seconds(1)).ok());
  CHECK_FALSE(scan.is_ready(k_begin + seconds(1)));
  REQUIRE(scan.add(step_with(1, "{}"), k_begin + seconds(6)).ok());
  CHECK(scan.is_ready(k_begin + seconds(6)));
  CHECK(scan.spent_at().value() == 2);
}

TEST_CASE("filter scan: a page ends before a malformed frame, and keeps its matches") {
  filter_scan scan = scan_for_one(scan_reach::page, seconds(0));
  REQUIRE(scan.add(step_with(0, R"({"n":1})"), k_begin).ok());
  records_reply cut = step_with(1, "{}");
  cut.frames[0].payload = cut.frames[0].payload.slice(0, 3);
  CHECK(scan.add(cut, k_begin).code() == errc::corruption);
  const records_reply page = scan.finish();
  CHECK(page.frames.size() == 1);
  CHECK(page.searched_to.value() == 1);
}

}  // namespace cairn::net::scan_test
