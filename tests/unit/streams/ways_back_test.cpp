// The commands of breaks and merges. Each step also goes through a checkpoint.
#include "actors/replica/survivor.hpp"
#include "actors/streams/recovery_writes.hpp"
#include "proto/cairn/v1/break.pb.h"
#include "proto/cluster_context.hpp"
#include "storage/base/jumps.hpp"
#include "tests/unit/streams/undoing_state.hpp"

namespace cairn::testing::removals_test {

struct going_back : undoing {
  explicit going_back(std::uint64_t rules = proto::k_cluster_version_breaks) : undoing(rules) {}

  void recover(std::string_view mark, const actors::stable_ends& sure) {
    std::vector<proto::command> parts;
    for (const append_item& item : actors::recovery_writes(plain, mark, sure)) {
      for (byte_span rest = item.payload.span(); proto::next_write(rest, parts);)
        submit(parts[0]);
    }
  }

  errc jump(const std::string& mark, bool restores = false) {
    v1::Break step;
    step.set_mark(mark);
    if (restores) step.mutable_restore()->set_last_id(5);
    const std::string body = step.SerializeAsString();
    return write({{.what = op::jump{body, k_jump_step_min}}}).code;
  }
  errc append_if(std::uint64_t stream_id, std::uint64_t offset) {
    proto::command c = append_of("r", "s");
    c.expected = record_offset(offset);
    c.only_if.stream_id = stream_id;
    return write({c}).code;
  }
  /// The command as the leader sends it, for a holder of one partition.
  append_outcome merge(const proto::undo_mark& mark) {
    proto::saved_stream s;
    s.name = "s";
    s.id = mark.source;
    s.cursors = {{mark.text(), {}}};
    std::string body;
    put_text(body, proto::encode_page({.step = proto::restore_step::open, .streams = {s}}));
    put_text(body, proto::removals_of("s", 1));
    return write({{"s", op::merge{body, 1}}});
  }
};

TEST_CASE("breaks: the previous id holds up to the border, and for one break") {
  going_back s;
  s.submit(append_of("r", "s"));
  const std::uint64_t first_id = s.plain.find("s")->id;
  const shown_position old_end(s.plain.applied().next_position.value());
  REQUIRE(s.jump("a") == errc::none);
  REQUIRE(s.jump("a") == errc::none);
  CHECK(s.loaded->breaks().jumps().all.size() == 1);
  CHECK(s.loaded->breaks().stored_position(old_end).ok());
  CHECK(s.loaded->breaks().stored_position(old_end.next()).code() == errc::rolled_back);
  CHECK((s.loaded->breaks().jumps().resume_position(old_end.next()) == old_end));

  const std::uint64_t second_id = s.plain.breaks().shown(first_id);
  CHECK(s.append_if(first_id, 1) == errc::none);
  CHECK(s.append_if(first_id, 2) == errc::expected_offset_missed);
  CHECK(s.append_if(second_id, 2) == errc::none);
  REQUIRE(s.jump("b") == errc::none);
  CHECK(s.append_if(first_id, 3) == errc::expected_offset_missed);
  CHECK(s.append_if(second_id, 3) == errc::none);
}

TEST_CASE("breaks: borders and the position to resume at end before a doubted tail") {
  going_back s;
  s.submit(append_of("r", "s"));
  s.submit(append_of("r", "idle"));
  const actors::stable_ends sure = actors::stable_ends_of(s.plain);
  s.submit(append_of("r", "s"));
  s.submit(append_of("r", "new"));
  s.recover("a", sure);
  s.submit(append_of("r", "s"));
  const actors::break_table& breaks = s.loaded->breaks();
  CHECK(breaks.border(*s.loaded->find("s")) == 1);
  CHECK(breaks.border(*s.loaded->find("idle")) == 1);
  CHECK(breaks.border(*s.loaded->find("new")) == 0);
  CHECK((breaks.jumps().resume_position(shown_position(100)) == shown_position(2)));
  CHECK(breaks.jumps().shown(record_offset(3)).value() == 3);  // version 18 moves no record
  CHECK(s.fates() == "LLLLL");
}

TEST_CASE("breaks: a tail is shown far beyond the old end, even if it contains an earlier jump") {
  going_back s(proto::k_cluster_version_proofs);
  s.submit(append_of("r", "s"));
  const actors::stable_ends sure = actors::stable_ends_of(s.plain);
  for (const std::string_view mark : {"a", "b"}) {
    s.submit(append_of("r", "s"));
    const std::uint64_t old_end = s.plain.applied().next_position.value();
    s.recover(mark, sure);
    const log_jumps& jumps = s.loaded->breaks().jumps();
    CHECK(jumps.shown(record_offset(0)).value() == 0);
    CHECK(jumps.shown(record_offset(1)).value() > old_end + k_break_distance_min);
    CHECK(!jumps.stored(shown_position(old_end)).has_value());
  }
}

TEST_CASE("breaks: a tail is doubted if a leader could be elected without it") {
  const raft::node_id self(1);
  const auto voters = [](std::uint64_t first, std::uint64_t last) {
    raft::configuration members;
    for (std::uint64_t i = first; i <= last; ++i)
      members.voters.emplace_back(i);
    return members;
  };
  raft::configuration with_standby = voters(2, 4);
  with_standby.learners = {self};

  raft::boot_state boot;
  boot.state = {term_id(2), raft::node_id(2)};
  boot.terms = {{log_index(1), term_id(2)}};
  boot.committed = log_index(5);
  boot.last = log_index(7);
  std::vector expected{false, true, true, true};
  SUBCASE("it has followed a leader, which may have crashed before its own sync") {}
  SUBCASE("it has led") {
    boot.state.vote = self;
  }
  SUBCASE("it has seen a later term") {
    boot.state.term = term_id(3);
  }
  SUBCASE("the tail removes the other voters") {
    boot.state.vote = self;
    boot.configs = {{log_index(6), voters(1, 1)}};
  }
  SUBCASE("it is the only voter") {
    boot.state.vote = self;
    boot.configs = {{log_index(5), voters(1, 1)}};
    expected.assign(4, false);
  }
  SUBCASE("all is committed") {
    boot.committed = boot.last;
    expected.assign(4, false);
  }
  std::vector<bool> found;
  for (const auto& members : {voters(1, 2), voters(1, 3), voters(1, 5), with_standby}) {
    boot.start_config = members;
    found.push_back(actors::has_doubtful_tail(boot, self));
  }
  CHECK(found == expected);
}

TEST_CASE("breaks: a restore jumps from 0, and only in a new cluster") {
  going_back s;
  CHECK(s.jump("") == errc::invalid_argument);
  REQUIRE(s.jump("a", true) == errc::none);
  CHECK(s.loaded->breaks().jumps().all.at(0).begin == record_offset{});
  s.submit(append_of("r", "s"));
  CHECK(s.jump("a", true) == errc::already_exists);
}

TEST_CASE("merges: one command replaces the holder, and no time or deletion ends its rows") {
  going_back s;
  proto::undo_mark mark = s.lose("s");
  s.submit(append_of("r", "s"));
  mark.holder = s.plain.find("s")->id + 1;
  CHECK(s.merge(mark).code == errc::already_exists);
  CHECK(s.fates() == "kL");

  mark.holder = s.plain.find("s")->id;
  REQUIRE(s.merge(mark).code == errc::none);
  CHECK(s.merge(mark).replayed);
  CHECK(s.write({{"s", op::remove{}}}).code == errc::invalid_argument);
  s.wait(2 * k_hour_ms);
  CHECK(s.fates() == "kk");
  s.finish_undo("s");
  s.wait(2 * k_hour_ms);
  CHECK(s.fates() == "..");
}

}  // namespace cairn::testing::removals_test
