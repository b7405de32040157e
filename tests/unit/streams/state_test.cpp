// The rules of the applied state.
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

using proto::command;

command keyed(std::string_view key, std::string_view body = "x", std::string_view stream = "s") {
  command c = append_of(body, stream);
  c.identity = proto::identity_of_key(key);
  return c;
}

command numbered(std::uint64_t epoch, std::uint64_t seq, std::string_view producer = "p") {
  command c = append_of("x", "s");
  c.identity = proto::identity_of_producer(producer, epoch, seq);
  return c;
}

command at(std::uint64_t offset, command c) {
  c.expected = record_offset(offset);
  return c;
}

TEST_CASE("state: a stored key gets its first receipt, even after its condition has passed") {
  checked_state s;
  const append_outcome first = s(at(0, keyed("k")));
  s(append_of("y", "s"));
  const append_outcome again = s(at(0, keyed("k")));
  CHECK(again.replayed);
  CHECK(std::tie(again.code, again.offset, again.position, again.index) ==
        std::tie(first.code, first.offset, first.position, first.index));
  CHECK(s(keyed("k", "other")).code == errc::key_reused);
  CHECK_FALSE(s(keyed("k", "x", "another")).replayed);
  CHECK(s.live("s") == 2);
}

TEST_CASE("state: a missed condition uses up a key, but not a producer's number") {
  checked_state s;
  CHECK(s(at(1, keyed("k"))).code == errc::expected_offset_missed);
  CHECK(s(at(1, numbered(0, 0))).code == errc::expected_offset_missed);
  CHECK(s.plain.find("s") == nullptr);
  CHECK(s(numbered(0, 0)).code == errc::none);
  CHECK(s(at(1, keyed("k"))).code == errc::expected_offset_missed);
}

TEST_CASE("state: a producer's numbers are stored once and in order") {
  checked_state s;
  CHECK(s(numbered(1, 2)).code == errc::sequence_gap);
  for (std::uint64_t seq = 1; seq <= 7; ++seq)
    CHECK(s(numbered(1, seq)).offset == record_offset(seq - 1));
  CHECK(s(numbered(1, 9)).expected_seq == 8);
  CHECK(s(numbered(1, 3)).offset == record_offset(2));
  CHECK(s(numbered(1, 2)).code == errc::sequence_too_old);
  CHECK(s(numbered(2, 0)).offset == record_offset(7));
  CHECK(s(numbered(1, 8)).code == errc::producer_fenced);
}

TEST_CASE("state: a full table refuses new identities, and forgets none early") {
  checked_state s({.guaranteed_ms = 1000,
                   .keys_max = 150,
                   .producers_max = 3,
                   .kept_longer = 2,
                   .key_age_ms_max = 5000});
  for (int i = 0; i < 150; ++i)
    REQUIRE(s(keyed(std::to_string(i))).code == errc::none);
  for (const char* name : {"a", "b", "c"})
    s(numbered(0, 0, name));
  s.now_ms += 999;
  CHECK(s(keyed("new")).code == errc::overloaded);
  CHECK(s(numbered(0, 0, "d")).code == errc::overloaded);
  CHECK(s(numbered(0, 1, "a")).code == errc::none);
  CHECK(s(keyed("0")).replayed);
  s.now_ms += 1;
  CHECK(s(keyed("149")).replayed);
  CHECK(s(keyed("new")).code == errc::none);
  CHECK_FALSE(s(numbered(0, 0, "b")).replayed);
  CHECK(s(numbered(0, 2, "a")).code == errc::none);
  s.now_ms += 4000;
  CHECK_FALSE(s(keyed("149")).replayed);
}

TEST_CASE("state: a stream that is created again is another stream") {
  checked_state s;
  s(keyed("k"));
  s(numbered(0, 0));
  s({.stream = "s", .what = proto::op::set_cursor{"c", 1}});
  const std::uint64_t old_id = s.plain.find("s")->id;
  s({.stream = "s", .what = proto::op::remove{}});
  CHECK(s(at(2, append_of("x", "s"))).code == errc::expected_offset_missed);
  CHECK(s.plain.find("s") == nullptr);
  CHECK(s(numbered(0, 0)).offset == record_offset(0));
  CHECK(s(keyed("k")).offset == record_offset(1));
  CHECK(s.plain.find("s")->id > old_id);
  CHECK(s.plain.cursors(*s.plain.find("s"), "").empty());
}

TEST_CASE("state: an append to several streams is stored whole or not at all") {
  checked_state s;
  s(append_of("x", "b"));
  const append_outcome missed = s.write({append_of("x", "s"), at(0, append_of("", "b", 0))});
  CHECK(missed.code == errc::expected_offset_missed);
  CHECK(missed.part == 1);
  s({.what = proto::op::set_streams_max{3}});
  CHECK(s.write({append_of("x", "s"), append_of("x", "c")}).code == errc::too_many_streams);
  CHECK(s.plain.find("s") == nullptr);
  for (int i = 0; i < 2; ++i) {
    CHECK(s.write({keyed("k"), at(0, append_of("", "c", 0)), append_of("x", "b")}).other_offsets ==
          std::vector{record_offset(0), record_offset(1)});
  }
  CHECK(s.live("b") == 2);
}

TEST_CASE("state: an append whose records the leader left out is never stored") {
  checked_state s;
  CHECK(s(at(0, append_of("", "s"))).code == errc::unavailable);
  CHECK(s.plain.find("s") == nullptr);
}

TEST_CASE("state: the defaults of the longest prefix apply to new streams") {
  checked_state s;
  std::uint64_t ms = 0;
  for (const char* prefix : {"", "a/", "a/b", "a/bb"})
    s({.stream = prefix, .what = proto::op::set_defaults{{++ms}}});
  ms = 0;
  for (const char* name : {"b", "a/c", "a/bc", "a/bb"})
    CHECK(s.loaded->defaults_for(name).retention_ms == ++ms);
}

TEST_CASE("state: a longer retention brings no record back") {
  for (const settings_change& limit :
       {settings_change{2500}, {std::nullopt, 8}, {std::nullopt, std::nullopt, 2}}) {
    checked_state s;
    s({.stream = "s", .what = proto::op::create{limit}});
    for (int i = 0; i < 5; ++i, s.now_ms += 1000)
      s(append_of("four", "s"));
    s.tick(s.now_ms);
    CHECK(s.live("s") == 2);
    s({.stream = "s", .what = proto::op::configure{{0, 0, 0}}});
    CHECK(s.live("s") == 2);
  }
}

TEST_CASE("state: timestamps in the future expire no record early, and keep none for ever") {
  checked_state s;
  const unix_ms true_ms = s.now_ms;
  s({.stream = "s", .what = proto::op::create{{10'000}}});
  s(append_of("x", "s"));
  s.now_ms += 86'400'000;
  s(append_of("x", "s"));
  s.tick(true_ms + 1000);
  CHECK(s.live("s") == 2);
  s.now_ms += 6000;
  s.tick(true_ms + 12'000);
  CHECK(s.live("s") == 1);
  s.now_ms += 6000;
  s.tick(true_ms + 24'000);
  CHECK(s.live("s") == 0);
}

TEST_CASE("state: a second jump of the timestamps expires no record, and revives none") {
  checked_state s;
  unix_ms true_ms = s.now_ms;
  s.apply({log_index(1),
           s.term,
           raft::entry_kind::control,
           0,
           0,
           {},
           s.now_ms,
           actors::encode_control({{}, true_ms, proto::k_cluster_version_safeguards})});
  const auto pass = [&](unix_ms ms, unix_ms jump_ms = 0) {
    s.now_ms += ms + jump_ms;
    s.tick(true_ms += ms);
  };
  s({.stream = "s", .what = proto::op::create{{10'000}}});
  pass(1, 86'400'000);
  s(append_of("x", "s"));
  pass(11'000);
  s(append_of("x", "s"));
  CHECK(s.live("s") == 1);
  pass(1, 86'400'000);
  CHECK(s.live("s") == 1);
  pass(11'000);
  CHECK(s.live("s") == 0);
}

TEST_CASE("state: only a command that cannot be repeated counts as freeing space") {
  namespace op = proto::op;
  using actors::room_use;
  checked_state s;
  for (int i = 0; i < 10; ++i)
    s(append_of(std::string(20'000, 'x'), "s"));
  const auto use_of = [&s](proto::operation what, std::string_view stream = "s") {
    return s.plain.use_of({.stream = stream, .what = what});
  };
  for (const proto::operation& little : std::vector<proto::operation>{
           op::trim{0}, op::trim{1}, op::trim{11}, op::expire{1}, op::configure{{0, 0, 9}}})
    CHECK(use_of(little) == room_use::minor);
  CHECK(use_of(op::remove{}, "missing") == room_use::minor);
  CHECK(use_of(op::remove{}, "default") == room_use::minor);
  CHECK(use_of(op::renew{}) == room_use::ordinary);
  for (const proto::operation& much : std::vector<proto::operation>{
           op::trim{4}, op::configure{{0, 0, 2}}, op::trim{10}, op::remove{}}) {
    CHECK(use_of(much) == room_use::frees);
    s({.stream = "s", .what = much});
    CHECK(use_of(much) == room_use::minor);
  }
}

TEST_CASE("state: the time is wanted only while records can expire") {
  checked_state s;
  s({.stream = "s", .what = proto::op::create{{1000}}});
  CHECK_FALSE(s.loaded->wants_time(s.now_ms));
  s(append_of("x", "s"));
  CHECK(s.loaded->wants_time(s.now_ms));
  s.tick(s.now_ms += 1001);
  CHECK_FALSE(s.loaded->wants_time(s.now_ms + 600'000));
  s({.stream = "slow", .what = proto::op::create{{86'400'000}}});
  s.write({append_of("x", "s"), append_of("x", "slow")});
  s.tick(s.now_ms += 1001);
  CHECK_FALSE(s.loaded->wants_time(s.now_ms + 59'000));
  CHECK(s.loaded->wants_time(s.now_ms + 60'000));
}

TEST_CASE("state: an append saves a stream that was about to expire") {
  checked_state s;
  s({.stream = "s", .what = proto::op::create{{0, 0, 0, 1000}}});
  CHECK(due_of<proto::op::expire>(*s.loaded, {s.now_ms + 999}).empty());
  CHECK(due_of<proto::op::expire>(*s.loaded, {s.now_ms += 1000}).size() == 1);
  s(append_of("x", "s"));
  for (const unix_ms later_ms : {0, 1000}) {
    CHECK(s.plain.find("s") != nullptr);
    s({.stream = "s", .what = proto::op::expire{static_cast<std::uint64_t>(s.now_ms + later_ms)}});
  }
  CHECK(s.plain.find("s") == nullptr);
}

TEST_CASE("state: an entry of another version is an error, not a gap") {
  checked_state s;
  const raft::entry e{log_index(1),
                      term_id(1),
                      raft::entry_kind::data,
                      0,
                      1,
                      {},
                      0,
                      shared_bytes::from("\x0a\x03\x0a\x01x")};
  CHECK(s.plain.apply(e, s.out).code() == errc::unsupported);
}

TEST_CASE("state: the rules of a cluster version are saved, never fall, and must be known") {
  checked_state state;
  const auto control = [&](std::uint64_t rules) {
    return raft::entry{state.plain.applied().entry.index.next(),
                       state.term,
                       raft::entry_kind::control,
                       0,
                       0,
                       state.plain.applied().next_position,
                       state.now_ms,
                       actors::encode_control({.begin = {}, .rules = rules})};
  };
  CHECK(state.loaded->rules() == 2);
  state.apply(control(3));
  state.apply(control(0));
  CHECK(state.loaded->rules() == 3);
  CHECK(state.plain.apply(control(proto::k_cluster_version_max + 1), state.out).code() ==
        errc::unsupported);
}

}  // namespace

}  // namespace cairn::testing
