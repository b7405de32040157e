// Files that have missed a finished round: who counts as whole, and what a node does without help.
#include "actors/replica/promotion.hpp"
#include "actors/state/stream_state.hpp"
#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/record_walk.hpp"
#include "tests/support/keyed_writes.hpp"
#include "tests/unit/streams/stored_streams.hpp"

namespace cairn::testing::missed_rounds_test {

const raft::node_id k_self(1);
const raft::node_id k_other(2);

struct member : stored_streams {
  explicit member(std::uint64_t compact = 1) {
    write_control();
    write({"kept", proto::op::create{naming({.compact = compact, .tombstone_ms = 0})}});
  }

  void abort(std::string_view letters) {
    writer.put_open(letters);
    writer.end(false);
  }
  void begin_round() {
    env.advance_ms(5000);
    const auto body = log->streams()->with_state([&](const auto& state, const auto&) {
      return state.compaction().begin_command({env.now_ms(), env.now_ms()}, true);
    });
    REQUIRE(body.has_value());
    write({.what = proto::op::compaction{body.value_or("")}});
  }
  void finish_round() {
    const std::string body =
        actors::compaction_table::finish_command(log->streams()->summary().round);
    write({.what = proto::op::compaction{body}});
  }
  /// As if it applied the log of others.
  void miss_round() {
    begin_round();
    finish_round();
    REQUIRE(store->save().ok());
  }
  void trim_log() {
    for (int i = 0; i < 20; ++i)
      write(append_of(std::string(4000, 'x'), "junk"));
    delete_junk();
    work(10);
    REQUIRE_FALSE(env.exists(k_first_store));
  }
  /// Keys and offsets.
  [[nodiscard]] std::string shown() const {
    std::string text;
    for (record_offset from; from < log->streams()->next_offset("kept");) {
      const actors::read_outcome got = read(from.value());
      if (got.code == errc::unavailable) return "refused";
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      proto::record_walk walk(got.as<records_reply>().frames, from);
      for (proto::record_view record; walk.next(record);)
        text +=
            fmt::format("{}{}", as_text(record.key.value_or(byte_span())), walk.offset().value());
      REQUIRE(got.as<records_reply>().searched_to > from);
      from = got.as<records_reply>().searched_to;
    }
    return text;
  }

  letter_writer writer{[this](const proto::command& c) { write(c); }};
};

TEST_CASE("missed rounds: a node without help finds in its log what was aborted") {
  for (unsigned variant = 0; variant < 8; ++variant) {
    CAPTURE(variant);
    const bool compacts = (variant & 1U) != 0;
    member s(compacts ? 1 : 0);
    if ((variant & 2U) != 0) s.store->set_peers({k_other});  // which is silent
    s.writer.put("ab");
    s.abort("a");
    if ((variant & 4U) != 0) s.trim_log();
    s.writer.put("B");
    for (int i = 0; i < 5; ++i) {
      s.abort("ac");
      s.miss_round();
    }
    s.writer.put("d");
    s.abort("d");
    s.miss_round();
    CHECK(s.shown() == "refused");
    s.work();
    CHECK(s.shown() == (compacts ? "a0d14" : "a0b1b3d14"));
    CHECK(s.store->counts().unready.empty());
  }
}

TEST_CASE("missed rounds: a power cut at any step of mending shows no aborted record") {
  for (std::uint64_t step = 0, steps = 1; step <= steps; ++step) {
    CAPTURE(step);
    member s;
    for (const char* const key : {"a", "b"}) {
      s.writer.put(key);
      s.abort("ab");
      s.write(append_of(std::string(12'000, 'x'), "other"));
      s.miss_round();
    }
    const std::uint64_t before = s.env.operations();
    if (step > 0) s.env.stop_at(before + step);
    s.work(10);
    if (step == 0) steps = s.env.operations() - before;
    s.env.crash(crash_keep::at_random);
    REQUIRE(s.open().ok());
    REQUIRE((s.shown() == "refused" || s.shown() == "a0b3"));
    s.work(15);
    REQUIRE(s.shown() == "a0b3");
  }
}

TEST_CASE("missed rounds: a round may finish at any step of the search") {
  for (int steps = 0; steps < 8; ++steps) {
    CAPTURE(steps);
    member s;
    s.writer.put("a");
    s.abort("a");
    s.begin_round();
    s.work(steps);
    s.finish_round();
    s.work(steps);
    s.abort("a");
    s.miss_round();
    s.work(20);
    CHECK(s.shown() == "a0");
  }
}

TEST_CASE("missed rounds: without that log it refuses, and names the way out") {
  member s;
  s.writer.put("a");
  s.trim_log();
  s.abort("a");
  s.miss_round();
  s.seal();
  const actors::applied_point end = s.log->streams()->summary().applied;
  s.log->trim({end.next_position, end.entry.index.next()});
  s.work();
  CHECK(s.shown() == "refused");
  CHECK(s.store->counts().unready.ends_with("restore them: 'kept'"));
  s.write({.stream = "kept", .what = proto::op::remove{}});
  s.work(10);
  CHECK(s.store->counts().unready.empty());
}

TEST_CASE("missed rounds: old files beside a copy bring no deleted key back") {
  member leader;
  member s;
  for (member* const one : {&leader, &s}) {
    one->writer.put("a");
    one->trim_log();
  }
  leader.writer.put("Ab");
  for (int i = 0; i < 2; ++i) {
    leader.begin_round();
    leader.work(10);
    leader.finish_round();
  }
  REQUIRE(leader.store->save().ok());
  s.store->catch_up(offer_of(leader));
  s.work(30, &leader);
  REQUIRE(s.copied);
  CHECK(s.shown() == "refused");
  s.store->set_peers({k_other});
  s.work(30, &leader);
  CHECK(s.shown() == "b2");
}

TEST_CASE("missed rounds: only a whole member is promoted, and the last one stays") {
  member leader;
  member learner;
  for (member* const one : {&leader, &learner}) {
    one->abort("a");
    one->miss_round();
  }
  leader.work(20);
  const auto is_whole = [&](raft::node_id node) { return leader.log->streams()->is_whole(node); };
  CHECK_FALSE(is_whole(k_other));
  leader.store->set_members(k_self, {k_self, k_other});
  learner.store->set_members(k_other, {});  // so it tells nothing unasked, like an older program
  const auto ask = [&] {
    leader.env.advance_ms(1000);
    for (const auto& [to, sent] : leader.store->work().messages)
      REQUIRE(learner.store->receive(k_self, sent.kind, sent.head, sent.body).ok());
    for (const auto& [to, sent] : learner.store->work().messages)
      REQUIRE(leader.store->receive(k_other, sent.kind, sent.head, sent.body).ok());
    leader.work(1);
  };
  raft::configuration both;
  both.voters = {k_self, k_other};
  ask();
  CHECK_FALSE(is_whole(k_other));
  CHECK_FALSE(actors::may_remove(both, k_self, is_whole));
  CHECK(actors::may_remove(both, k_other, is_whole));
  learner.store->set_members(k_other, {k_other});
  learner.work(20);
  ask();
  CHECK(is_whole(k_other));
  CHECK(actors::may_remove(both, k_self, is_whole));
}

}  // namespace cairn::testing::missed_rounds_test
