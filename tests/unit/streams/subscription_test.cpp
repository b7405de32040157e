// The position of a subscription, the limits of all of them, and cursors on the log.
#include "actors/state/kafka/transaction_ranges.hpp"
#include "actors/state/streams/log_cursor_table.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/subscribed_state.hpp"

namespace cairn::testing {
namespace {

/// Without checkpoints, which would be slow with so many rows.
struct large_state {
  append_outcome write(const proto::command& c) {
    const actors::applied_point at = it.applied();
    REQUIRE(
        it.apply(entry_of_write({&c, 1}, at.entry.index.next(), at.next_position, 1), out).ok());
    return out.outcomes.at(0);
  }
  append_outcome send(const v1::ConsumerCommand& c, subject_id who = k_no_subject) {
    const std::string body = c.SerializeAsString();
    return write({.what = proto::op::consumer{body}, .subject = who});
  }

  actors::stream_state it;
  actors::applied_entry out;
};

v1::ConsumerCommand advance_over(const actors::subscription& s, std::uint64_t to,
                                 std::uint64_t stream, std::uint64_t count) {
  v1::ConsumerCommand c = proto::command_for({s.name()});
  c.mutable_advance()->set_from(s.position());
  c.mutable_advance()->set_to(to);
  v1::Advance::Records& records = *c.mutable_advance()->add_records();
  records.set_stream_id(stream);
  records.set_count(count);
  return c;
}

v1::ConsumerCommand cursor_to(const std::string& name, std::uint64_t position) {
  v1::ConsumerCommand c = proto::command_for({name});
  c.mutable_cursor()->mutable_change()->set_position(position);
  return c;
}

TEST_CASE("subscription: one that is caught up ignores other streams, and repeats no advance") {
  subscribed_state s;
  s(records_for("other", 7));
  CHECK_FALSE(s.sub().is_behind());
  const std::uint64_t position = s(records_for("s", 2)).position.value();
  CHECK(s.sub().position() == position);
  CHECK(s.about().lag_records() == 2);
  const auto advance = advance_over(s.sub(), position + 2, s.plain.find("s")->id, 2);
  s.run(advance);
  s.ack(ack_of(s.lease_one(), v1::Ack::DONE));
  s(append_of("x", "s"));
  s.run(advance);
  CHECK(s.sub().ranges().size() == 0);
  CHECK(s.sub().is_behind());
}

TEST_CASE("subscription: an advance makes no row for records that it does not select") {
  subscribed_state s;
  s(append_of("x", "other"));
  s(append_of("x", "s"));
  // Deleting that stream would leave the row behind.
  s.run(advance_over(s.sub(), s.sub().position(), s.plain.find("other")->id, 1));
  s.run(advance_over(s.sub(), s.sub().position(), s.plain.find("s")->id, 2));
  s.run(advance_over(s.sub(), s.sub().position(), 999, 1));
  CHECK(s.sub().ranges().size() == 0);
}

TEST_CASE("subscription: at the limit of rows it splits none, and refuses a stale advance") {
  large_state s;
  s.send(creation_of("sub", to_prefix_s(v1::SubscriptionSettings::NONE)));
  const actors::subscription& sub = *s.it.subscriptions().find({"sub"});
  const auto advance_for = [&](std::string_view stream, std::uint32_t count) {
    s.write(records_for(stream, count));
    return advance_over(sub, s.it.applied().next_position.value(), s.it.find(stream)->id, count);
  };
  s.send(advance_for("s/1", 2 * proto::k_ranges_max));
  const v1::ConsumerCommand stale = advance_for("s/2", 1);
  v1::ConsumerCommand lease = proto::command_for({"sub"});
  lease.mutable_lease()->set_leases(1000);
  lease.mutable_lease()->set_records(1);
  v1::Grant last;
  for (v1::ConsumerAnswer got; !(got = actors::answer_of(s.send(lease))).leases().empty();)
    last = got.leases(0);
  CHECK(sub.ranges().size() == proto::k_ranges_max);
  s.send(stale);
  CHECK(sub.ranges().size() == proto::k_ranges_max);
  CHECK(sub.describe(0).blocked());
  s.send(acks_of({ack_of(last, v1::Ack::DONE)}));
  s.send(stale);
  CHECK_FALSE(sub.is_behind());
}

TEST_CASE("subscription: the rows of the cluster are limited, but each keeps a few") {
  actors::range_ledger ledger;
  actors::table_list tables;
  const actors::transaction_ranges open(tables, actors::row_subkind::open_range);
  actors::range_table table(ledger, open, false);
  CHECK(table.room() == proto::k_ranges_max);
  ledger.count = proto::k_cluster_ranges_max - 5000;  // those of others
  CHECK(table.room() == 5000);
  ledger.count = proto::k_cluster_ranges_max;
  while (table.room() > 0)
    table.put({.stream = table.size(), .end = 1});
  CHECK(table.size() == proto::k_ranges_guaranteed);
  table.clear();
  CHECK(ledger.count == proto::k_cluster_ranges_max);
}

TEST_CASE("subscription: a subject gets only its share of them, and of the cursors") {
  large_state s;
  const auto count_for = [&s](subject_id who, errc refusal, const auto& command_for) {
    for (std::size_t count = 0;; ++count) {
      const errc code = s.send(command_for(fmt::format("{}-{}", who, count)), who).code;
      if (code == errc::none) continue;
      CHECK(code == refusal);
      return count;
    }
  };
  const auto create = [](const std::string& name) { return creation_of(name, to_prefix_s()); };
  CHECK(count_for(7, errc::overloaded, create) == 900);
  CHECK(count_for(8, errc::overloaded, create) == 90);
  CHECK(count_for(k_no_subject, errc::limit_reached, create) == 10);
  CHECK(s.send(create("7-0"), 7).replayed);
  v1::ConsumerCommand removal = proto::command_for({"7-0"});
  removal.mutable_remove();
  s.send(removal);
  CHECK(s.send(create("more")).code == errc::none);

  const auto set = [](const std::string& name) { return cursor_to(name, 0); };
  CHECK(count_for(7, errc::overloaded, set) == 9000);
  CHECK(count_for(k_no_subject, errc::limit_reached, set) == 1000);
  CHECK(s.send(cursor_to("7-0", 1), 7).code == errc::none);
}

TEST_CASE("subscription: a change that is refused leaves everything as it was") {
  subscribed_state s;
  const std::string before = s.sub().settings().SerializeAsString();
  std::vector<v1::SubscriptionSettings> changes(4);
  changes[0].set_prefix("s");
  changes[1].set_order(v1::SubscriptionSettings::NONE);
  changes[2].set_dead_letter("s/dead");
  changes[3].set_lease_ms(999);
  for (const v1::SubscriptionSettings& change : changes) {
    v1::ConsumerCommand c = proto::command_for({"sub"});
    *c.mutable_change()->mutable_settings() = change;
    c.mutable_change()->mutable_settings()->set_paused(true);
    CHECK(s.send(c).code == errc::invalid_argument);
  }
  CHECK(s.send(creation_of("sub", to_prefix_s(v1::SubscriptionSettings::NONE))).code ==
        errc::already_exists);
  CHECK(s({.what = proto::op::consumer{"\xff"}}).code != errc::none);
  CHECK(s.sub().settings().SerializeAsString() == before);
}

TEST_CASE("selector index: it finds what proto::selects() does, while members come and go") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    sim_random random(seed);
    const auto any_name = [&random] {
      std::string name(random.below(5), ' ');
      for (char& c : name)
        c = "aab_"[random.below(4)];
      return name;
    };
    actors::selector_index index;
    std::map<std::uint64_t, v1::SubscriptionSettings> members;
    for (int step = 0; step < 300; ++step) {
      const std::uint64_t id = random.below(40);
      if (const auto known = members.extract(id)) {
        index.remove(known.mapped(), id);
      } else {
        random.one_in(4) ? members[id].set_stream(any_name()) : members[id].set_prefix(any_name());
        if (members[id].has_prefix() && random.one_in(3)) *members[id].mutable_prefix() += '~';
        index.of(members[id]).members.insert(id);
      }
      const std::string stream = any_name() + (random.one_in(3) ? "~1" : "");
      std::multiset<std::uint64_t> found;
      index.for_each(stream,
                     [&](const auto& g) { found.insert(g.members.begin(), g.members.end()); });
      std::multiset<std::uint64_t> expected;
      for (const auto& [member, settings] : members) {
        if (proto::selects(settings, stream)) expected.insert(member);
      }
      REQUIRE(found == expected);
    }
  }
}

TEST_CASE("log cursor: it keeps its prefix, obeys conditions, and can be removed") {
  subscribed_state s;
  s(records_for("s", 10));
  v1::ConsumerCommand c = cursor_to("c", 3);
  v1::LogCursorChange& to = *c.mutable_cursor()->mutable_change();
  to.set_expected(0);
  CHECK(s.send(c).code == errc::expected_offset_missed);
  to.clear_expected();
  to.set_prefix("s");
  s.run(c);
  CHECK(s.run(cursor_to("c", 5)).cursor().prefix() == "s");
  CHECK(s.send(cursor_to("c", 1000)).code == errc::invalid_argument);
  to.set_expected(3);
  CHECK(s.send(c).offset == record_offset(5));
  to.set_expected(5);
  c.mutable_cursor()->set_checked_prefix("t");
  CHECK(s.send(c).code == errc::unavailable);
  c.mutable_cursor()->set_checked_prefix("s");
  s.run(c);
  CHECK(s.loaded->log_cursors().all().at("c").position == 3);
  c.mutable_cursor()->clear_change();
  s.run(c);
  CHECK(s.loaded->log_cursors().all().empty());
  CHECK(s.send(c).code == errc::not_found);
}

}  // namespace
}  // namespace cairn::testing
