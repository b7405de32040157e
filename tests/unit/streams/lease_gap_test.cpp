// Leases that span gaps, and the containers behind rows.
#include "tests/unit/streams/subscribed_state.hpp"

#include <bitset>
#include <random>

namespace cairn::testing {
namespace {

using v1::Ack;

/// "s" has 50 offsets, and records at 5, 10, 11, 20, 30 and 40.
struct gapped_state : subscribed_state {
  explicit gapped_state(v1::SubscriptionSettings settings = to_prefix_s())
      : subscribed_state(settings) {
    apply({plain.applied().entry.index.next(), term, raft::entry_kind::control, 0, 0,
           plain.applied().next_position, now_ms,
           actors::encode_control({.begin = {}, .rules = proto::k_cluster_version_scale})});
    CHECK_FALSE(run(creation_of("sub", settings)).subscription().settings().span_gaps());
    settings.set_stream("other");
    settings.clear_prefix();
    CHECK(run(creation_of("new", settings)).subscription().settings().span_gaps());
    set_spans(true);
    add("s", 50);
  }

  void set_spans(bool spans) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    c.mutable_change()->mutable_settings()->set_span_gaps(spans);
    c.mutable_change()->mutable_settings()->set_retry_ms(0);
    run(c);
  }
  void report(const std::vector<v1::Grant>& returned,
              std::vector<proto::gap_list::gap> gaps =
                  {{0, 5}, {6, 10}, {12, 20}, {21, 30}, {31, 40}, {41, 50}},
              std::string_view stream = "s") {
    v1::ConsumerCommand c = acks_of({});
    for (const v1::Grant& grant : returned)
      *c.mutable_acknowledge()->add_acks() = ack_at(grant, Ack::DONE, grant.offset());
    v1::StreamGaps& found = *c.mutable_acknowledge()->add_gaps();
    found.set_stream_id(plain.find(stream)->id);
    proto::gap_list(std::move(gaps)).encode(*found.mutable_steps());
    run(c);
  }
  [[nodiscard]] std::string counts() const {
    return fmt::format("{} done, {} expired, {} left", about().done(), about().expired(),
                       about().lag_records());
  }
};

TEST_CASE("gaps in leases: a lease counts records, and its stream keeps its turn") {
  gapped_state s;
  s.add("s/2", 1);
  s.report(s.lease(1, 4));
  const v1::Grant first = s.lease_one(4);
  CHECK(shown(first) == "s 5+16 #1");
  s.ack(ack_at(first, Ack::DONE, 12));
  CHECK(s.counts() == "3 done, 17 expired, 31 left");
  const auto rest = s.lease(2, 100);
  CHECK(shown(rest) == "s/2 0+1 #1, s 20+21 #1");
  s.ack(ack_of(rest[1], Ack::DONE));
  CHECK(s.counts() == "6 done, 44 expired, 1 left");
  CHECK(s.sub().ranges().gap_room() == proto::k_known_gaps_max);
}

TEST_CASE("gaps in leases: an offset in a gap blames the next record") {
  gapped_state s;
  s.report({});
  s.ack(ack_at(s.lease_one(5), Ack::RETRY, 12));
  for (const char* const expected : {"s 20+1 #2", "s 30+1 #2", "s 40+1 #1"}) {
    const v1::Grant one = s.lease_one();
    CHECK(shown(one) == expected);
    s.ack(ack_of(one, Ack::DONE));
  }
  CHECK(s.counts() == "6 done, 44 expired, 0 left");
}

TEST_CASE("gaps in leases: an extension into a gap can be repeated, and keeps the attempt") {
  gapped_state s;
  s.report({});
  const v1::Grant held = s.lease_one();
  s.ack(ack_at(held, Ack::EXTEND, 6));
  s.ack(ack_at(held, Ack::EXTEND, 6));
  s.ack(ack_at(held, Ack::DONE, 6));
  const v1::Grant again = s.lease_one();
  CHECK(shown(again) == "s 10+31 #1");
  s.ack(ack_at(again, Ack::EXTEND, 31));
  s.pass_ms(30'000);
  CHECK(shown(s.lease_one()) == "s 40+1 #2");
  CHECK(s.counts() == "5 done, 35 expired, 10 left");
}

TEST_CASE("gaps in leases: without order, returned leases are joined, and held ones stay") {
  gapped_state s(to_prefix_s(v1::SubscriptionSettings::NONE));
  const v1::Grant held = s.lease_one(2);
  s.report(s.lease(3, 2));
  CHECK(shown(s.lease(9, 2)) == "s 5+6 #1, s 11+10 #1, s 30+11 #1");
  s.ack(ack_of(held, Ack::DONE));  // its node still had these records
  CHECK(s.counts() == "2 done, 21 expired, 27 left");
}

TEST_CASE("gaps in leases: without span_gaps, a lease ends before a known gap") {
  gapped_state s(to_prefix_s(v1::SubscriptionSettings::NONE));
  s.report({});
  s.set_spans(false);
  CHECK(shown(s.lease(3, 9)) == "s 5+1 #1, s 10+2 #1, s 20+1 #1");
}

TEST_CASE("gaps in leases: a subscription learns no more than its limit") {
  gapped_state s;
  s.add("s/2", 2 * proto::k_known_gaps_max);
  std::vector<proto::gap_list::gap> gaps(proto::k_known_gaps_max);
  for (std::uint64_t i = 0; i < gaps.size(); ++i)
    gaps[i] = {2 * i + 1, 2 * i + 2};
  s.report({}, gaps, "s/2");
  CHECK(s.sub().ranges().gap_room() == 0);
  s.report({});
  CHECK(shown(s.lease(2, 2)) == "s 0+2 #1, s/2 0+3 #1");
}

TEST_CASE("gap_list: agrees with a set of offsets") {
  for (std::uint64_t seed = 0; seed < 2000; ++seed) {
    std::mt19937_64 random(seed);
    std::bitset<64> gone;
    std::vector<proto::gap_list::gap> given(random() % 12);
    const std::uint64_t first = random() % 30;
    const std::uint64_t end = first + 1 + random() % 30;
    for (auto& gap : given) {
      gap.first = random() % 55;
      gap.end = gap.first + random() % 6;
      for (auto at = std::max(first, gap.first); at < std::min(end, gap.end); ++at)
        gone.set(at);
    }
    proto::gap_list::steps steps;
    proto::gap_list(given).within(first, end).encode(steps);
    const proto::gap_list gaps(steps);
    bool agrees = gaps.offsets() == gone.count();
    std::uint64_t records = 0;
    std::uint64_t next = first;
    for (std::uint64_t at = first; at < end; ++at) {
      if (gone[at]) continue;
      agrees &= gaps.skip(next) == at && gaps.end_of(++records, first, end) == at + 1;
      next = at + 1;
    }
    REQUIRE_MESSAGE((agrees && gaps.end_of(records + 1, first, end) == next), seed);
  }
}

TEST_CASE("sorted_set: agrees with std::set while it grows and shrinks") {
  actors::sorted_set<std::uint64_t> set;
  std::set<std::uint64_t> model;
  for (std::uint64_t round = 0; round < 60; ++round) {
    std::mt19937_64 random(round);
    for (int i = 0; i < 500; ++i) {
      const std::uint64_t key = random() % 600;
      const auto next = model.upper_bound(key);
      REQUIRE(set.contains(key) == model.contains(key));
      REQUIRE((next == model.end() ? set.upper_bound(key) == set.end()
                                   : *set.upper_bound(key) == *next));
      const bool adds = round % 20 < 6 && random() % 4 != 0;
      adds ? set.insert(key) : set.erase(key);
      adds ? void(model.insert(key)) : void(model.erase(key));
    }
    REQUIRE(set.size() == model.size());
    REQUIRE(std::equal(set.begin(), set.end(), model.begin(), model.end()));
    REQUIRE(std::equal(set.rbegin(), set.rend(), model.rbegin(), model.rend()));
  }
}

}  // namespace
}  // namespace cairn::testing
