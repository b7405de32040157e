#include "actors/state/stream_state.hpp"
#include "apps/first_release_data/translation.hpp"
#include "proto/first_release_append.hpp"

#include <doctest/doctest.h>

namespace cairn::first_release {
namespace {

constexpr std::string_view k_seven = "\x0a\x03\x0a\x01\x37";
constexpr std::string_view k_eight = "\x0a\x03\x0a\x01\x38";

proto::command append_of(const proto::append_identity& who, std::string_view record = k_seven) {
  return {.stream = k_default_stream,
          .what = proto::op::append{as_byte_span(record), 1},
          .identity = who};
}

struct migrated_state {
  actors::stream_state state;

  /// Applies an entry with one append of one record.
  append_outcome apply(shared_bytes payload) {
    raft::entry e;
    e.index = state.applied().entry.index.next();
    e.term = term_id(1);
    e.kind = raft::entry_kind::data;
    e.record_count = 1;
    e.base_offset = state.applied().next_position;
    e.payload = std::move(payload);
    actors::applied_entry out;
    REQUIRE(state.apply(e, out).ok());
    return out.outcomes.at(0);
  }
  append_outcome migrate(const proto::command& c) {
    std::string payload;
    proto::put_first_release_append(payload, c);
    return apply(shared_bytes::from(std::move(payload)));
  }
  append_outcome write(const proto::command& c) {
    return apply(proto::encode_write({&c, 1}).payload);
  }
};

TEST_CASE("first release: an append is stored even if its identity would be refused") {
  migrated_state log;
  std::uint64_t offset = 0;
  for (const auto& who :
       {proto::identity_of_key("k"), proto::identity_of_key("k"),
        proto::identity_of_producer("p", 3, 50), proto::identity_of_producer("p", 0, 0)}) {
    const append_outcome outcome = log.migrate(append_of(who));
    CHECK(outcome.code == errc::none);
    CHECK(outcome.offset.value() == offset++);
  }
  const append_outcome retry = log.write(append_of(proto::identity_of_key("k")));
  CHECK(retry.replayed);
  CHECK(retry.offset.value() == 1);
}

TEST_CASE("first release: a node with the whole log remembers no more than one that was trimmed") {
  migrated_state log;
  const auto of_producer = [](std::size_t i) {
    return append_of(proto::identity_of_producer(std::to_string(i), 0, 0));
  };
  for (std::size_t i = 0; i <= proto::k_first_release_producers_max; ++i)
    log.migrate(of_producer(i));
  CHECK(log.write(of_producer(1)).replayed);
  const append_outcome forgotten = log.write(of_producer(0));
  CHECK(forgotten.code == errc::none);
  CHECK_FALSE(forgotten.replayed);
}

TEST_CASE("first release: the receipt of a trimmed append is given only for the same body") {
  const proto::append_identity who = proto::identity_of_key("k");
  old_sessions sessions;
  sessions.keys.push_back(
      {who, checksum64(as_byte_span(k_seven)), record_offset(4), 0, term_id(1), log_index(5)});
  storage::log_start start;
  start.index = log_index(9);
  start.first_offset = record_offset(8);
  migrated_state log;
  const actors::state_rows all = state_at(start, sessions);
  for (varint_reader rows(all.blocks.at(0)); !rows.empty();) {
    const std::uint64_t key = rows.number();
    REQUIRE(log.state.restore(key, rows.text()).ok());
  }
  REQUIRE(log.state.finish_restore().ok());

  const proto::command retry = append_of(who);
  CHECK_FALSE(log.state.is_futile({&retry, 1}));
  const append_outcome receipt = log.write(retry);
  CHECK(receipt.replayed);
  CHECK(receipt.offset.value() == 4);
  CHECK(log.write(append_of(who, k_eight)).code == errc::key_reused);
  CHECK(log.write(append_of(proto::identity_of_key("new"))).offset.value() == 8);
}

}  // namespace
}  // namespace cairn::first_release
