// Restore commands in the applied state. Each step also goes through a checkpoint.
#include "actors/state/streams/stream_ids.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

using proto::restore_step;

/// For the stream "s" with the id 7, whose one record has the offset 5.
proto::backup_page page_for(restore_step step) {
  proto::backup_page page{step};
  if (step == restore_step::fill) {
    page.runs.push_back({7, 5, 1, 0, 1000, shared_bytes::from("\x0a\x03\x0a\x01x")});
    return page;
  }
  proto::saved_stream& s = page.streams.emplace_back();
  s.name = "s";
  s.id = 7;
  s.bounds = {record_offset(5), record_offset(6)};
  s.settings.expire_ms = 100;
  s.cursors = {{step == restore_step::open ? "_restore/1" : "reader", {}}};
  return page;
}

errc import_bytes(checked_state& s, std::string_view bytes) {
  return s({.what = proto::op::restore{as_byte_span(bytes), 1}}).code;
}

TEST_CASE("import: each step can be repeated, and resets the idle time") {
  checked_state s;
  for (const auto step : {restore_step::open, restore_step::fill, restore_step::finish}) {
    for (int i = 0; i < 2; ++i)
      CHECK(import_bytes(s, encode_page(page_for(step))) == errc::none);
    if (step != restore_step::finish) CHECK(s(append_of("x", "s")).code == errc::unavailable);
  }
  REQUIRE(s.runs.size() == 1);
  CHECK(s.runs[0].time_ms == 1000);
  CHECK(due_of<proto::op::expire>(*s.loaded, {s.now_ms + 99}).empty());
  CHECK(due_of<proto::op::expire>(*s.loaded, {s.now_ms + 100}).size() == 1);
  CHECK(import_bytes(s, encode_page(page_for(restore_step::open))) == errc::already_exists);
  CHECK(s(append_of("x", "s")).offset == record_offset(6));
}

TEST_CASE("import: after a recovery, new streams get ids after a gap") {
  const auto id_after_recovery = [](std::uint64_t rules, std::string_view cluster_id) {
    checked_state s;
    s.apply({log_index(1),
             s.term,
             raft::entry_kind::control,
             0,
             0,
             {},
             s.now_ms,
             actors::encode_control({{}, 0, rules})});
    const append_item gap = actors::id_gap_write(cluster_id);
    s.apply({log_index(2),
             s.term,
             raft::entry_kind::data,
             0,
             gap.record_count,
             {},
             s.now_ms,
             gap.payload});
    s(append_of("x", "s"));
    CHECK(s.loaded->first_id_from(2) == s.loaded->find("s")->id);
    return s.loaded->find("s")->id;
  };
  for (const std::uint64_t rules : {2U, 3U}) {
    CHECK(id_after_recovery(rules, "a") > std::uint64_t{1} << 35U);
    CHECK(id_after_recovery(rules, "a") != id_after_recovery(rules, "b"));
  }
  // Only the newer rules add a gap of their own.
  CHECK(id_after_recovery(3, "a") - id_after_recovery(2, "a") >= std::uint64_t{1} << 34U);
}

TEST_CASE("import: gaps leave room for ids that are exact in JSON") {
  std::uint64_t id = 1;
  for (std::uint64_t i = 0; i < 300'000; ++i)
    id = actors::after_id_gap(id, i);
  CHECK(k_setting_max - id > std::uint64_t{1} << 30U);
  CHECK(actors::after_id_gap(k_setting_max, 12345) == k_setting_max);
}

TEST_CASE("import: gaps, an early finish and cut pages are refused") {
  checked_state s;
  import_bytes(s, encode_page(page_for(restore_step::open)));
  auto gap = page_for(restore_step::fill);
  ++gap.runs[0].offset;
  for (const auto& page : {gap, page_for(restore_step::finish)}) {
    for (std::string bytes = encode_page(page); !bytes.empty(); bytes.pop_back())
      CHECK(import_bytes(s, bytes) == errc::invalid_argument);
  }
  CHECK(s.runs.empty());
}

TEST_CASE("import: a timestamp in the future becomes the time of the log") {
  checked_state s;
  import_bytes(s, encode_page(page_for(restore_step::open)));
  auto future = page_for(restore_step::fill);
  future.runs[0].time_ms = s.now_ms + 1;
  REQUIRE(import_bytes(s, encode_page(future)) == errc::none);
  CHECK(s.runs.at(0).time_ms == s.now_ms);
}

TEST_CASE("import: a trim abandons the restore of the default stream") {
  checked_state s;
  auto page = page_for(restore_step::open);
  page.streams[0].name = k_default_stream;
  import_bytes(s, encode_page(page));
  CHECK(s(append_of("x", k_default_stream)).code == errc::unavailable);
  s({.stream = k_default_stream, .what = proto::op::trim{}});
  CHECK(s(append_of("x", k_default_stream)).code == errc::none);
}

}  // namespace
}  // namespace cairn::testing
