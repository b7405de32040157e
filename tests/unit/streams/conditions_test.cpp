// Conditions of commands, the stream ids in receipts, and the grace after an outage.
#include "actors/state/streams/outage_log.hpp"
#include "proto/topics.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing::conditions_test {

namespace op = proto::op;

TEST_CASE("conditions: each kind keeps them, and deletions and trims need no new flag") {
  for (const proto::operation& what : std::vector<proto::operation>{
           op::append{}, op::create{}, op::remove{}, op::trim{3}, op::set_cursor{"c", 1}}) {
    for (const proto::conditions& only_if : std::vector<proto::conditions>{
             {}, {.stream_id = 0}, {.exists = false}, {UINT64_MAX, true}}) {
      const proto::command sent{.stream = "s", .what = what, .only_if = only_if};
      const append_item item = proto::encode_write({&sent, 1});
      byte_span rest = item.payload.span();
      std::vector<proto::command> read;
      REQUIRE(proto::next_write(rest, read));
      CHECK(read[0].only_if == only_if);
      if (sent.is<op::remove>() || sent.is<op::trim>()) CHECK(item.payload.text()[3] == 2);
    }
  }
}

TEST_CASE("conditions: a deletion that misses one changes nothing, and gets no reserve") {
  checked_state s;
  const std::uint64_t id = s(append_of("x", "s")).stream_id;
  const std::string removals = proto::removals_of("s", 1);
  for (const proto::operation& what : std::vector<proto::operation>{
           op::remove{}, op::trim{1}, op::remove_topic{as_byte_span(removals), 1}}) {
    proto::command c{.stream = "s", .what = what, .only_if = {.stream_id = id + 1}};
    CHECK(s(c).code == errc::expected_offset_missed);
    CHECK(s.plain.use_of(c) == actors::room_use::minor);
    c.only_if.stream_id = id;
    CHECK(s.plain.use_of(c) == actors::room_use::frees);
    c.expected = record_offset(0);
    CHECK(s(c).code == errc::expected_offset_missed);
  }
  CHECK(s.live("s") == 1);
}

TEST_CASE("conditions: the removal of a cursor by an older node has none") {
  checked_state s;
  s({"default", op::set_cursor{"c", 0}});
  CHECK(s({"default", op::remove_cursor{"c"}, record_offset(7)}).code == errc::none);
}

TEST_CASE("receipts: a retry gets the ids that its streams had") {
  for (const auto& who : {proto::identity_of_key("k"), proto::identity_of_producer("p", 0, 0)}) {
    checked_state s;
    s.apply({log_index(1),
             s.term,
             raft::entry_kind::control,
             0,
             0,
             {},
             s.now_ms,
             actors::encode_control({{}, 0, proto::k_cluster_version_undo})});
    std::vector write{append_of("x", "a"), append_of("x", "b"), append_of("x", "default")};
    write[0].identity = who;
    for (const bool replayed : {false, true}) {
      const append_outcome got = s.write(write);
      CHECK(got.replayed == replayed);
      CHECK(got.stream_id == 2);
      CHECK(got.other_stream_ids == std::vector<std::uint64_t>{3, 1});
      s({"a", op::remove{}});
      s(append_of("y", "a"));
    }
  }
}

TEST_CASE("outages: a stream gets its time again, but at most a minute") {
  actors::outage_log log(100);
  log.serve(0);
  CHECK(log.grace_left_ms(1, 5000, 1'000'000) == 5000);
  CHECK(log.grace_left_ms(1, 500'000, 0) == 60'000);
  log.serve(5000);
  CHECK(log.grace_left_ms(1, 5000, 0) == 0);
  log.interrupt();
  log.serve(20'000);
  CHECK(log.grace_left_ms(1, 5000, 14'000) == 5000);
  CHECK(log.grace_left_ms(1, 5000, 16'000) == 0);  // it was due before
}

TEST_CASE("outages: later ones only pause a grace") {
  actors::outage_log log(100);
  for (std::int64_t term = 1; term <= 5; ++term) {
    log.interrupt();
    log.serve(term * 3000);
    log.serve(term * 3000 + 1000);
    CHECK(log.grace_left_ms(1, 5000, term * 3000) == 5000 - term * 1000);
  }
}

TEST_CASE("outages: a refused append renews only its own stream") {
  actors::outage_log log(100);
  log.serve(0);
  log.refused(1, 5000, 99'000);
  log.serve(100'000);
  CHECK(log.grace_left_ms(1, 5000, 50'000) == 4000);
  CHECK(log.grace_left_ms(2, 5000, 50'000) == 0);
}

}  // namespace cairn::testing::conditions_test
