// Restore commands in the applied state. Each step also goes through a checkpoint.
#include "actors/state/streams/stream_ids.hpp"
#include "proto/subscriptions.hpp"
#include "tests/unit/streams/checked_state.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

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

/// Has imported "s" just now. Its four records are 40, 30, 20 and 10 minutes old.
struct imported_topic : bucket_test::tiered {
  static constexpr unix_ms k_minute_ms = 60'000;

  imported_topic() {
    env.advance_ms(60 * k_minute_ms);
    proto::backup_page page = page_for(restore_step::open);
    page.streams[0].bounds = {};
    page.streams[0].created_ms = env.now_ms();
    send(page);
    page = page_for(restore_step::fill);
    for (unix_ms i = 0; i < 4; ++i) {
      page.runs[0].offset = static_cast<std::uint64_t>(i);
      page.runs[0].time_ms = env.now_ms() - (40 - 10 * i) * k_minute_ms;
      send(page);
    }
    page = page_for(restore_step::finish);
    page.streams[0].bounds = {{}, record_offset(4)};
    page.streams[0].settings = {};
    send(page);
  }

  void send(const proto::backup_page& page) {
    const std::string bytes = encode_page(page);
    write({.what = proto::op::restore{as_byte_span(bytes), 1}});
  }
  [[nodiscard]] static proto::command keeping(std::uint64_t minutes) {
    return {.stream = "s", .what = proto::op::configure{{minutes * k_minute_ms}}};
  }
  void check_lowest(std::uint64_t expected) const {
    CHECK(ask({stream_query{"s"}}).as<stream_reply>().info.bounds.lowest.value() == expected);
    const actors::read_outcome got = ask({records_query{"s"}});
    CHECK_MESSAGE(got.code == errc::none, got.detail);
    CHECK(got.as<records_reply>().start.value() == expected);
    const auto saved = proto::decode_page(ask({saved_streams_query{"s"}}).as<backup_reply>().page);
    CHECK(saved->streams.at(0).bounds.lowest.value() == expected);
  }
};

TEST_CASE_FIXTURE(imported_topic, "import: records expire although their stream is young") {
  write(append_of("\x0a\x03\x0a\x01x", "s"));
  write(keeping(45));
  write_control();
  check_lowest(0);
  for (std::uint64_t expired = 1; expired <= 4; ++expired) {
    env.advance_ms(10 * k_minute_ms);
    write_control();
    check_lowest(expired);
    seal();
    REQUIRE(store->save().ok());
    work(20);
    restart();
    check_lowest(expired);
  }
}

TEST_CASE_FIXTURE(imported_topic, "import: a list searches only if a record may have expired") {
  const std::uint64_t id = log->streams()->with_state(
      [](const actors::stream_state& state, const auto&) { return state.find("s")->id; });
  for (const std::uint64_t expired : {0U, 1U}) {
    write(keeping(45 - 10 * expired));
    write_control();
    const actors::read_outcome got = ask({list_query{"s"}}, false);
    CHECK(got.as<list_reply>().streams.at(0).bounds.lowest.value() == expired);
    // A search leaves its result in this cache.
    const bool has_searched = log->streams()->tables()->first_runs->find({id, 0}).row.stream == id;
    CHECK(has_searched == (expired > 0));
  }
}

TEST_CASE_FIXTURE(imported_topic, "import: a full disk accepts a retention that removes it") {
  const auto use = log->streams()->with_state(
      [](const actors::stream_state& state, const auto&) { return state.use_of(keeping(5)); });
  CHECK(use == actors::room_use::frees);
}

TEST_CASE_FIXTURE(imported_topic, "import: estimates for the bucket use the age of the records") {
  write(keeping(60));
  fill(80, 1);
  run();
  REQUIRE(log->streams()->tables()->local_from > 5);
  const auto cursors = ask({stream_cursors_query{}, false, env.now_ms()});
  CHECK(cursors.as<consumers_reply>().consumers->stream_cursors().cursors(0).lag_ms() >=
        40 * k_minute_ms);
  CHECK(ask({usage_query{"s"}}).as<usage_reply>().all.bucket_bytes > 0);
  env.advance_ms(55 * k_minute_ms);
  write_control();
  CHECK(ask({usage_query{"s"}}).as<usage_reply>().all.bucket_bytes == 0);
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
