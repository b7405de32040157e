// Which records a subscription leases, and what acks, timeouts and removals do to them.
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing {
namespace {

using v1::Ack;

v1::SubscriptionSettings with_attempts(std::uint64_t attempts,
                                       const std::string& dead_letter = "") {
  v1::SubscriptionSettings settings = to_prefix_s();
  settings.set_max_attempts(attempts);
  settings.set_retry_ms(0);
  settings.set_dead_letter(dead_letter);
  return settings;
}

std::uint64_t resume_parked(subscribed_state& s, bool skip) {
  v1::ConsumerCommand c = proto::command_for({"sub"});
  c.mutable_resume()->set_skip(skip);
  return s.run(c).resumed();
}

/// Appends a record to `stream` together with the acks.
append_outcome append_with(subscribed_state& s, const std::vector<Ack>& acks,
                           proto::command c = append_of("result", "out")) {
  const std::string body = acks_of(acks).SerializeAsString();
  c.acks = body;
  return s(c);
}

TEST_CASE("leases: a stream has one at a time, and its rest goes behind the other streams") {
  subscribed_state s;
  s.add("s/1", 5);
  s.add("s/2", 1);
  const v1::Grant first = s.lease_one(2);
  CHECK(shown(first) == "s/1 0+2 #1");
  s.add("s/1", 1);
  s.ack(ack_of(first, Ack::DONE));
  CHECK(shown(s.lease(10, 10)) == "s/2 0+1 #1, s/1 2+4 #1");
  s.add("s/1", 1);
  CHECK(s.lease(10, 10).empty());
  CHECK(s.about().lag_records() == 6);
  CHECK(s.ack(ack_of(first, Ack::DONE)).lost_size() == 1);
  CHECK(s.about().done() == 2);
}

TEST_CASE("leases: without order a stream has many, and a failed record holds up no other") {
  subscribed_state s(to_prefix_s(v1::SubscriptionSettings::NONE));
  s.add("s", 5);
  const auto leases = s.lease(10, 2);
  REQUIRE(shown(leases) == "s 0+2 #1, s 2+2 #1, s 4+1 #1");
  s.ack(ack_of(leases[1], Ack::DONE));
  s.ack(ack_at(leases[0], Ack::RETRY, 0));
  s.add("s", 1);
  CHECK(shown(s.lease(10, 2)) == "s 1+1 #2, s 5+1 #1");
  s.pass_ms(1200);
  CHECK(shown(s.lease(10, 2)) == "s 0+1 #2");
}

TEST_CASE("leases: the delay doubles up to its limit, with up to an eighth of jitter") {
  v1::SubscriptionSettings settings = to_prefix_s();
  settings.set_retry_ms(800);
  settings.set_retry_max_ms(5000);
  settings.set_max_attempts(100);
  subscribed_state s(settings);
  s.add("s", 1);
  for (int attempt = 0; attempt < 70; ++attempt) {  // more than a shift can take
    const unix_ms least_ms = attempt < 3 ? 800 << attempt : 5000;
    s.ack(ack_of(s.lease_one(), Ack::RETRY));
    s.pass_ms(least_ms - 1);
    REQUIRE(s.about().delayed() == 1);
    s.pass_ms(1 + (attempt < 3 ? least_ms / 8 : 0));
    REQUIRE(s.about().delayed() == 0);
  }
  Ack own = ack_of(s.lease_one(), Ack::RETRY);
  own.set_delay_ms(7);
  s.ack(own);
  s.pass_ms(7);
  CHECK(shown(s.lease_one()) == "s 0+1 #72");
}

TEST_CASE("leases: a poison record in a batch takes no neighbour with it") {
  subscribed_state s(with_attempts(1));
  s.add("s", 5);
  const v1::Grant batch = s.lease_one(3);
  SUBCASE("after a retry") {
    s.ack(ack_of(batch, Ack::RETRY));
  }
  SUBCASE("after a timeout") {
    s.pass_ms(30'000);
  }
  const v1::Grant good = s.lease_one();
  CHECK(shown(good) == "s 0+1 #2");
  s.ack(ack_of(good, Ack::DONE));
  s.ack(ack_of(s.lease_one(), Ack::RETRY));
  CHECK(s.about().parked() == 1);
  CHECK(s.lease(10, 10).empty());
  CHECK(resume_parked(s, true) == 1);
  const v1::Grant last = s.lease_one();
  CHECK(shown(last) == "s 2+1 #2");
  s.ack(ack_of(last, Ack::DONE));
  CHECK(shown(s.lease_one()) == "s 3+2 #1");
  CHECK(s.about().skipped() == 1);
}

TEST_CASE("leases: a worker that names the poison record parks it, and a resume starts afresh") {
  subscribed_state s(with_attempts(1));
  s.add("s", 3);
  s.ack(ack_at(s.lease_one(), Ack::RETRY, 1));
  CHECK(s.about().done() == 1);
  CHECK(resume_parked(s, false) == 1);
  CHECK(shown(s.lease_one()) == "s 1+1 #1");
}

TEST_CASE("leases: records that are given back use no attempt") {
  subscribed_state s(with_attempts(1));
  s.add("s", 4);
  for (int i = 0; i < 3; ++i)
    s.ack(ack_at(s.lease_one(), Ack::DONE, 0));
  s.ack(ack_at(s.lease_one(), Ack::DONE, 1));
  v1::Grant cut = s.lease_one();
  CHECK(shown(cut) == "s 1+3 #1");
  cut.set_count(1);  // the others did not fit into the answer
  s.ack(ack_of(cut, Ack::DONE));
  CHECK(shown(s.lease_one()) == "s 2+2 #1");
}

TEST_CASE("leases: an offset outside its lease refuses the whole command") {
  subscribed_state s;
  s.add("s/1", 1);
  s.add("s/2", 5);
  const auto leases = s.lease(2, 3);
  const Ack good = ack_of(leases.at(0), Ack::DONE);
  s.ack(ack_at(leases.at(1), Ack::EXTEND, 1));
  for (const Ack& bad : {ack_at(leases[1], Ack::DONE, 0), ack_at(leases[1], Ack::DONE, 4),
                         ack_at(leases[1], Ack::RETRY, 3), ack_at(leases[1], Ack::DEAD, 3)})
    CHECK(s.send(acks_of({good, bad})).code == errc::invalid_argument);
  CHECK(s.about().leased() == 2);
}

TEST_CASE("leases: only a command ends one, and an extension puts that off") {
  subscribed_state s;
  s.add("s/1", 1);
  s.add("s/2", 1);
  s.add("s/3", 1);
  const auto leases = s.lease(3, 1);
  s.pass_ms(100'000, false);
  CHECK(s.ack(ack_of(leases.at(0), Ack::DONE)).lost().empty());
  CHECK(s.ack(ack_of(leases.at(1), Ack::EXTEND)).lost().empty());
  s.pass_ms(29'999);
  CHECK(shown(s.lease(3, 1)) == "s/3 0+1 #2");
  const auto answer = s.run(acks_of({ack_of(leases[1], Ack::DONE), ack_of(leases[2], Ack::DONE)}));
  CHECK(std::vector(answer.lost().begin(), answer.lost().end()) == std::vector{1U});
  CHECK(s.about().leased() == 1);
}

TEST_CASE("leases: a dead letter that is not stored is leased again, and stored once") {
  subscribed_state s(with_attempts(1, "out"));
  s.add("s", 2);
  const v1::Grant first = s.ack(ack_of(s.lease_one(1), Ack::RETRY)).dying().at(0);
  CHECK(s.lease(1, 1).empty());
  const v1::Grant second = s.pass_ms(actors::subscription::k_dying_ms).dying().at(0);
  CHECK(append_with(s, {ack_of(first, Ack::DONE)}).code == errc::lease_lost);
  CHECK(append_with(s, {ack_of(second, Ack::DONE)}).code == errc::none);
  CHECK(append_with(s, {ack_of(second, Ack::DONE)}).code == errc::lease_lost);
  CHECK(s.plain.find("out")->next_offset == 1);
  CHECK(s.about().dead() == 1);
  CHECK(shown(s.lease_one()) == "s 1+1 #1");
}

TEST_CASE("leases: a trim ends none, but frees a stream that is parked") {
  subscribed_state s(with_attempts(1));
  s.add("s", 6);
  const v1::Grant held = s.lease_one(2);
  s.trim("s", 3);
  CHECK(s.ack(ack_of(held, Ack::DONE)).lost().empty());
  const v1::Grant next = s.lease_one(1);
  CHECK(shown(next) == "s 3+1 #1");
  s.ack(ack_of(next, Ack::RETRY));
  REQUIRE(s.about().parked() == 1);
  s.trim("s", 4);
  CHECK(shown(s.lease_one()) == "s 4+2 #1");
  CHECK(s.about().done() == 2);
  CHECK(s.about().expired() == 2);
}

TEST_CASE("leases: a record that was trimmed during its lease does not park its stream") {
  subscribed_state s(with_attempts(1));
  s.add("s", 2);
  const v1::Grant held = s.lease_one(1);
  s.trim("s", 1);
  SUBCASE("after a retry") {
    s.ack(ack_of(held, Ack::RETRY));
  }
  SUBCASE("after a timeout") {
    s.pass_ms(30'000);
  }
  CHECK(shown(s.lease(1, 1)) == "s 1+1 #1");
  CHECK(s.about().expired() == 1);
}

TEST_CASE("leases: deleting the stream ends them, and its successor starts afresh") {
  subscribed_state s;
  s.add("s", 3);
  const v1::Grant old = s.lease_one(2);
  s({.stream = "s", .what = proto::op::remove{}});
  CHECK(s.sub().ranges().size() == 0);
  CHECK(s.about().expired() == 3);
  s.add("s", 1);
  CHECK(shown(s.lease_one()) == "s 0+1 #1");
  CHECK(s.ack(ack_of(old, Ack::DONE)).lost_size() == 1);
}

TEST_CASE("leases: those of a deleted subscription are void under the same name") {
  subscribed_state s;
  s.add("s", 1);
  const v1::Grant old = s.lease_one();
  v1::ConsumerCommand removal = proto::command_for({"sub", s.sub().id});
  removal.mutable_remove();
  s.run(removal);
  s.run(creation_of("sub", to_prefix_s()));
  s.add("s", 1);
  s.lease_one();
  CHECK(s.ack(ack_of(old, Ack::DONE)).lost_size() == 1);
  CHECK(s.send(removal).code == errc::subscription_not_found);
}

TEST_CASE("acks with appends: all or nothing, and the identity comes first") {
  subscribed_state s;
  s.add("s/1", 1);
  s.add("s/2", 1);
  const auto leases = s.lease(2, 1);
  const Ack first = ack_of(leases.at(0), Ack::DONE);
  const Ack second = ack_of(leases.at(1), Ack::DONE);
  proto::command c = append_of("result", "out");
  c.expected = record_offset(1);
  CHECK(append_with(s, {first}, c).code == errc::expected_offset_missed);
  CHECK(s.about().leased() == 2);

  c.expected.reset();
  c.identity = proto::identity_of_key("k");
  CHECK(append_with(s, {first}, c).code == errc::none);
  const append_outcome again = append_with(s, {first}, c);
  CHECK((again.code == errc::none && again.replayed));
  CHECK(append_with(s, {second}, c).code == errc::key_reused);

  c.identity = proto::identity_of_key("other");
  CHECK(append_with(s, {second, first}, c).code == errc::lease_lost);
  CHECK(s.about().leased() == 1);
  CHECK(append_with(s, {second}, c).code == errc::none);  // the refusal has not used the key
  CHECK(s.plain.find("out")->next_offset == 2);
}

TEST_CASE("acks with appends: their records are futile only in a retry with an identity") {
  subscribed_state s;
  s.add("s", 1);
  const std::string acks = acks_of({ack_of(s.lease_one(), Ack::DONE)}).SerializeAsString();
  proto::command c = append_of("result", "out");
  c.acks = acks;
  c.identity = proto::identity_of_key("k");
  const append_item item = write_of(c);
  std::vector<proto::command> decoded;
  byte_span rest = item.payload.span();
  REQUIRE(proto::next_write(rest, decoded));
  CHECK(decoded[0].acks == acks);
  CHECK_FALSE(s.plain.is_futile(decoded));
  s(c);
  CHECK(s.plain.is_futile(decoded));
  // The leader then leaves out the records. The retry must still be recognized.
  decoded[0].what = proto::op::append{{}, 1};
  CHECK(s.write(decoded).replayed);
  c.identity.reset();
  CHECK_FALSE(s.plain.is_futile({&c, 1}));
}

TEST_CASE("acks with appends: only the first append of a write may have them") {
  const auto decodes = [](const std::vector<proto::command>& write) {
    const append_item item = proto::encode_write(write);
    std::vector<proto::command> decoded;
    byte_span rest = item.payload.span();
    return proto::next_write(rest, decoded);
  };
  proto::command with = append_of("x", "a");
  with.acks = "acks";
  CHECK(decodes({with, append_of("y", "b")}));
  CHECK_FALSE(decodes({append_of("y", "b"), with}));
  CHECK_FALSE(decodes({{.stream = "a", .what = proto::op::remove{}, .acks = "acks"}}));
}

TEST_CASE("leases: on a full disk, only an ack that holds one is a promise") {
  subscribed_state s;
  s.add("s", 1);
  const auto use_of = [&s](const v1::ConsumerCommand& c) {
    const std::string body = c.SerializeAsString();
    return s.plain.use_of({.what = proto::op::consumer{body}});
  };
  const v1::ConsumerCommand acks = acks_of({ack_of(s.lease_one(), Ack::DONE)});
  CHECK(use_of(acks) == actors::room_use::promise);
  const std::string body = acks.SerializeAsString();
  proto::command with_append = append_of("x", "s");
  with_append.acks = body;
  CHECK(s.plain.use_of(with_append) == actors::room_use::ordinary);
  s.run(acks);
  CHECK(s.out.void_bytes > body.size());
  CHECK(use_of(acks) == actors::room_use::minor);
  v1::ConsumerCommand c = proto::command_for({"sub"});
  c.mutable_remove();
  CHECK(use_of(c) == actors::room_use::minor);
  c.mutable_lease();
  CHECK(use_of(c) == actors::room_use::ordinary);
}

}  // namespace
}  // namespace cairn::testing
