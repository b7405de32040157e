// The rules of Durable Streams in the applied state. Each step also goes through a checkpoint.
#include "proto/record_codec.hpp"
#include "tests/unit/streams/checked_state.hpp"

namespace cairn::testing {
namespace {

proto::command put_of(std::string_view stream, stream_expiry expiry = {}, fork_point fork = {}) {
  return {.stream = stream,
          .durable = proto::durable_write{
              .creates = true, .content_type = "text/plain", .expiry = expiry, .fork = fork}};
}

proto::command post_of(std::optional<proto::append_identity> who = {}, std::string_view seq = {},
                       bool closes = false) {
  proto::command c = append_of("x", "s");
  c.identity = who;
  c.durable = {.closes = closes, .content_type = "TEXT/plain; charset=utf-8", .seq = seq};
  return c;
}

proto::command delete_of(std::string_view stream) {
  return {.stream = stream, .what = proto::op::remove{}, .durable = proto::durable_write{}};
}

proto::append_identity writer_at(std::uint64_t epoch, std::uint64_t seq) {
  return proto::identity_of_producer("p", epoch, seq);
}

bool expires_at(checked_state& s, unix_ms time_ms) {
  s({.stream = "s", .what = proto::op::expire{static_cast<std::uint64_t>(time_ms)}});
  return s.loaded->find("s") == nullptr;
}

TEST_CASE("durable: only PUT creates, and repeats only with the same settings") {
  checked_state s;
  CHECK(s(post_of()).code == errc::not_found);
  CHECK(s(put_of("s", {.ttl_s = 0})).code == errc::none);
  CHECK(s(put_of("s", {.ttl_s = 0})).replayed);
  CHECK(s(put_of("s")).code == errc::already_exists);
  CHECK(s(put_of("default")).code == errc::already_exists);
}

TEST_CASE("durable: a producer's number alone makes a duplicate, and refusals use up none") {
  checked_state s;
  s(put_of("s"));
  CHECK(s(post_of(writer_at(1, 1))).code == errc::sequence_gap);
  for (std::uint64_t seq = 0; seq < 9; ++seq)
    CHECK(s(post_of(writer_at(1, seq), std::to_string(seq))).count == 1);
  const append_outcome old = s(post_of(writer_at(1, 0), "0"));
  CHECK((old.replayed && old.durable.seq == 8));
  CHECK(s(post_of(writer_at(1, 9), "10")).code == errc::stream_seq_conflict);
  CHECK(s(post_of(writer_at(1, 10))).expected_seq == 9);
  CHECK(s(post_of(writer_at(2, 1))).code == errc::invalid_argument);
  const append_outcome fenced = s(post_of(writer_at(0, 0)));
  CHECK((fenced.code == errc::producer_fenced && fenced.durable.epoch == 1));
  CHECK(s(post_of(writer_at(1, 9), "9", true)).durable.closed);
  CHECK(s(post_of(writer_at(1, 9), "9", true)).replayed);
  CHECK(s(post_of(writer_at(1, 8))).code == errc::stream_closed);
  CHECK(s.live("s") == 10);
}

TEST_CASE("durable: a node's retry gets the first outcome, and never reaches a later stream") {
  checked_state s;
  s(put_of("s"));
  const proto::command first = post_of(proto::identity_of_key("k"), "a");
  s(first);
  s(post_of({}, "b", true));
  const append_outcome again = s(first);
  CHECK((again.replayed && again.durable.end == 1 && !again.durable.closed));
  s(delete_of("s"));
  CHECK(s(put_of("s")).durable.generation > again.durable.generation);
  CHECK(s(first).code == errc::not_found);
}

TEST_CASE("durable: type and end also bind native appends, with all their parts") {
  checked_state s;
  s(put_of("s"));
  const auto append = [&](proto::value_kind second) {
    proto::batch_encoder encoder;
    for (const auto kind : {proto::value_kind::text, second})
      encoder.append(as_byte_span(std::string_view("1")), kind);
    const auto batch = encoder.finish();
    return s.write({append_of("x"), append_of(as_text(batch.payload.span()), "s", 2)});
  };
  CHECK(append(proto::value_kind::text).code == errc::none);
  CHECK(append(proto::value_kind::json).code == errc::content_type_mismatch);
  s(post_of({}, {}, true));
  const append_outcome late = append(proto::value_kind::text);
  CHECK((late.code == errc::stream_closed && late.part == 1));
  CHECK(s.live("default") == 1);
}

TEST_CASE("durable: a deleted source keeps its name until the last fork of the chain is gone") {
  checked_state s;
  s(put_of("s"));
  const fork_point root{s.loaded->find("s")->id};
  s(put_of("a", {}, root));
  s(put_of("b", {}, root));
  s(put_of("c", {}, {s.loaded->find("b")->id}));
  for (const char* name : {"s", "b", "a"}) {
    CHECK(s(delete_of(name)).code == errc::none);
    CHECK(s(post_of()).code == errc::stream_deleted);
    CHECK(s(put_of("s")).code == errc::already_exists);
  }
  CHECK(s(put_of("d", {}, root)).code == errc::not_found);
  s(delete_of("c"));
  CHECK(s(delete_of("b")).code == errc::not_found);
  CHECK(s(put_of("s")).code == errc::none);
}

TEST_CASE("durable: a TTL starts again with each use and each leader") {
  checked_state s;
  s(put_of("s", {.ttl_s = 10}));
  s.now_ms += 9000;
  SUBCASE("read") {
    s({.stream = "s", .what = proto::op::renew{}});
  }
  SUBCASE("write") {
    s(post_of());
  }
  SUBCASE("election") {
    s.term = term_id(2);
  }
  CHECK_FALSE(expires_at(s, s.now_ms + 10'999));
  CHECK(due_of<proto::op::expire>(*s.loaded, {s.now_ms + 11'000}).size() == 1);
  CHECK(expires_at(s, s.now_ms + 11'000));
}

TEST_CASE("durable: a fixed expiry never moves") {
  checked_state s;
  s(put_of("s", {.at_ms = s.now_ms + 9000}));
  s.now_ms += 8000;
  s(post_of());
  CHECK_FALSE(expires_at(s, s.now_ms + 999));
  CHECK(expires_at(s, s.now_ms + 1000));
}

}  // namespace
}  // namespace cairn::testing
