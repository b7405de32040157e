// Checkpoints and other work on large states are done in bounded slices.
#include "actors/streams/applied_streams.hpp"
#include "tests/unit/streams/checked_state.hpp"

#include <numeric>

namespace cairn::testing {
namespace {

/// The same entries, applied to a state that writes checkpoints and to one that does not.
struct many_streams {
  void apply(const std::string& payload, std::uint32_t positions) {
    const raft::entry e{plain.applied().entry.index.next(),
                        term_id(1),
                        raft::entry_kind::data,
                        0,
                        positions,
                        plain.applied().next_position,
                        now_ms,
                        shared_bytes::from(std::string(payload))};
    REQUIRE(plain.apply(e, out).ok());
    REQUIRE(shared.apply(e, out.outcomes).ok());
  }
  void write(const proto::command& c) { apply(std::string(write_of(c).payload.text()), 1); }

  /// One entry that gives each stream a record with a key, and a cursor.
  void fill(std::uint64_t first, std::uint32_t count) {
    std::string payload;
    for (std::uint64_t n = first; n < first + count; ++n) {
      const std::string name = fmt::format("s{}", n);
      proto::command append = append_of("x", name);
      append.identity = proto::append_identity{checksum128(as_byte_span(std::to_string(++keys)))};
      append.subject = 7;
      payload += write_of(append).payload.text();
      payload += write_of({.stream = name, .what = proto::op::set_cursor{"c", 1}}).payload.text();
    }
    apply(payload, 2 * count);
  }

  void check_rows(const std::string& rows) {
    const bool equal =
        state_of_rows(rows)->take_changes(true).blocks == plain.take_changes(true).blocks;
    CHECK(equal);
  }

  actors::stream_state plain;
  actors::applied_streams shared;
  actors::applied_entry out;
  std::uint64_t keys = 0;
  unix_ms now_ms = 1'000'000;
};

std::string joined_rows(const actors::state_rows& rows) {
  return std::accumulate(rows.blocks.begin(), rows.blocks.end(), std::string());
}

settings_change change_of(std::uint64_t stream_settings::*setting, std::uint64_t value) {
  settings_change change;
  for (std::size_t i = 0; i < change.size(); ++i) {
    if (k_stream_settings[i].value == setting) change[i] = value;
  }
  return change;
}

TEST_CASE("slices: none has more rows than it has room for") {
  many_streams s;
  s.fill(0, 2000);
  for (const bool all : {false, true}) {
    if (all) s.plain.mark_all_changed();
    std::size_t total = 0;
    for (bool more = true; more;) {
      actors::state_rows slice{.blocks = {}, .room = 100};
      s.plain.take_slice(slice);
      more = slice.is_full();
      std::size_t count = 0;
      const std::string rows = joined_rows(slice);
      for (varint_reader from(rows); !from.empty(); ++count) {
        from.number();
        from.text();
      }
      REQUIRE(count <= 100);
      total += count;
    }
    // The default stream; streams, their owners and cursors; keys and their owners.
    CHECK(total == 1 + 3 * 2000 + 2 * 32);
  }
}

TEST_CASE("slices: a checkpoint includes the entries that are applied while it is taken") {
  many_streams s;
  s.fill(0, 3000);
  std::string rows;
  std::uint64_t pauses = 0;
  const auto work = [&] {
    s.fill(++pauses * 397 % 3500, 300);
    s.write({.stream = fmt::format("s{}", pauses * 1009 % 3000), .what = proto::op::remove{}});
  };
  for (const bool complete : {false, true, false}) {
    s.fill(1000, 1500);
    const std::uint64_t before = pauses;
    const actors::checkpoint taken = s.shared.take_checkpoint(complete, work);
    CHECK(pauses > before);
    CHECK(taken.at.entry == s.plain.applied().entry);
    CHECK(taken.tables.back().info.end == s.plain.applied().next_position.value());
    rows = joined_rows(taken.rows) + (complete ? "" : rows);
    s.check_rows(rows);
  }
}

TEST_CASE("slices: a checkpoint says that its runs are live only if none can expire") {
  many_streams s;
  s.write(append_of("x", "a"));
  CHECK(s.shared.take_checkpoint(false).live_at_deaths == s.plain.deaths());
  s.write(append_of("x", "a"));
  s.write({.stream = "a",
           .what = proto::op::configure{change_of(&stream_settings::retention_records, 1)}});
  CHECK(s.shared.take_checkpoint(false).live_at_deaths != s.plain.deaths());
  s.write(append_of("x", "a"));
  CHECK_FALSE(s.shared.take_checkpoint(false).live_at_deaths);
}

TEST_CASE("slices: all streams still expire after the clock is set back") {
  many_streams s;
  s.write({.stream = "s",
           .what = proto::op::set_defaults{change_of(&stream_settings::expire_ms, 1000)}});
  s.fill(0, 5000);
  const unix_ms wrong_ms = s.now_ms + 86'400'000;
  for (const unix_ms at_ms : {wrong_ms, s.now_ms + 2000}) {
    const actors::expiry_time now{.settled_ms = at_ms, .log_ms = wrong_ms};  // which never falls
    std::set<std::string> names;
    for (int call = 0; call < 3; ++call) {
      for (const std::string& name : due_of<proto::op::expire>(s.plain, now))
        names.insert(name);
      CHECK(names.size() == std::min(5000, 2000 * (call + 1)));
    }
  }
}

TEST_CASE("record limits: they are found after they are set, and after a load") {
  const auto limit = change_of(&stream_settings::max_record_bytes, 5);
  for (const proto::operation& what : {proto::operation(proto::op::create{limit}),
                                       proto::operation(proto::op::set_defaults{limit})}) {
    many_streams s;
    CHECK(s.shared.max_record_bytes("a") == 0);
    s.write({.stream = "a", .what = what});
    CHECK(s.shared.max_record_bytes("a") == 5);
    CHECK(s.shared.max_record_bytes("b") == 0);
    actors::applied_streams loaded;
    REQUIRE(loaded.replace(state_of_rows(joined_rows(s.plain.take_changes(true))), {}));
    CHECK(loaded.max_record_bytes("a") == 5);
  }
}

}  // namespace
}  // namespace cairn::testing
