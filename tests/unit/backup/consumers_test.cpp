// Subscriptions in a backup: their pages, their restore commands, and their positions.
#include "actors/state/subscriptions/subscription_table.hpp"
#include "apps/backup/consumer_restore.hpp"
#include "tests/unit/streams/checked_state.hpp"

#include <random>

namespace cairn::testing {
namespace {

using v1::ConsumerCommand;
using v1::PendingRow;

template <class State>
append_outcome send(State& to, const ConsumerCommand& c) {
  const std::string body = c.SerializeAsString();
  return to({.what = proto::op::consumer{body}});
}

/// The only part of a subscription to "in/", without ranges.
ConsumerCommand restore_command(std::uint64_t position) {
  ConsumerCommand c = proto::command_for({"work", 77});
  c.mutable_restore()->set_first(true);
  c.mutable_restore()->set_total(0);
  c.mutable_restore()->mutable_subscription()->set_position(position);
  c.mutable_restore()->mutable_subscription()->mutable_settings()->set_prefix("in/");
  return c;
}

v1::RangeRow& add_range(ConsumerCommand& to, std::uint64_t stream, std::uint64_t next,
                        std::uint64_t end) {
  v1::RangeRow& row = *to.mutable_restore()->add_ranges();
  row.set_stream_id(stream);
  row.set_next(next);
  row.set_end(end);
  if (to.restore().has_total()) to.mutable_restore()->set_total(to.restore().total() + 1);
  return row;
}

ConsumerCommand lease_command(std::uint32_t leases) {
  ConsumerCommand c = proto::command_for({"work"});
  c.mutable_lease()->set_leases(leases);
  c.mutable_lease()->set_records(1);
  return c;
}

/// Streams 2 and 3 are selected, 4 is not. Each has ten records.
struct three_streams : checked_state {
  three_streams() {
    for (const char* name : {"in/a", "in/b", "out"})
      (*this)(append_of("0123456789", name, 10));
  }
  [[nodiscard]] const actors::subscription* work() const {
    return loaded->subscriptions().find({"work"});
  }
};

TEST_CASE("restore of a subscription: leases end, a dead letter stays due, a webhook is paused") {
  three_streams s;
  ConsumerCommand c = restore_command(30);
  v1::SubscriptionRow& saved = *c.mutable_restore()->mutable_subscription();
  saved.set_salt("salt");
  saved.mutable_settings()->set_dead_letter("out");
  saved.mutable_settings()->mutable_webhook()->set_url("https://receiver.invalid/");
  for (const auto& [stream, state] : {std::pair(2U, PendingRow::LEASED), {3U, PendingRow::DYING}}) {
    v1::RangeRow& row = add_range(c, stream, 4, 10);
    row.set_state(state);
    row.set_attempt(3);
  }
  REQUIRE(send(s, c).code == errc::none);
  CHECK(s.work()->id == 77);
  CHECK(s.work()->saved().salt() == "salt");
  CHECK(s.work()->settings().paused());
  CHECK(s.work()->saved().last_error().find("restore") != std::string::npos);
  CHECK(s.work()->ranges().first(PendingRow::READY)->attempt == 3);

  s.now_ms += actors::subscription::k_dying_ms;
  ConsumerCommand tick = proto::command_for({"work"});
  tick.mutable_tick();
  v1::ConsumerAnswer answer;
  REQUIRE(answer.ParseFromString(send(s, tick).answer));
  REQUIRE(answer.dying_size() == 1);
  CHECK(answer.dying(0).stream() == "in/b");
}

TEST_CASE("restore of a subscription: parts can be repeated, and leases wait for the last") {
  three_streams s;
  ConsumerCommand first = restore_command(30);
  first.mutable_restore()->clear_total();
  ConsumerCommand second = first;
  ConsumerCommand last = restore_command(30);
  add_range(first, 2, 0, 10);
  second.mutable_restore()->set_first(false);
  add_range(second, 3, 5, 10);
  last.mutable_restore()->set_first(false);
  last.mutable_restore()->set_total(2);
  CHECK(send(s, second).code == errc::invalid_argument);
  for (const ConsumerCommand& c : {first, second, first})
    CHECK(send(s, c).code == errc::none);
  CHECK(send(s, last).code == errc::invalid_argument);  // the first part has started over
  CHECK(send(s, lease_command(1)).code == errc::unavailable);
  for (const ConsumerCommand& c : {second, second, last, last, first})
    CHECK(send(s, c).code == errc::none);
  CHECK(s.work()->ranges().records() == 15);
  CHECK(send(s, lease_command(5)).code == errc::none);
  CHECK(s.work()->ranges().in(PendingRow::LEASED).size() == 2);
  first.set_id(78);
  CHECK(send(s, first).code == errc::already_exists);
}

TEST_CASE("restore of a subscription: a command that would break an invariant changes nothing") {
  const std::function<void(ConsumerCommand&)> faults[] = {
      [](auto& c) { add_range(c, 3, 5, 5); },
      [](auto& c) { add_range(c, 3, 5, 11); },
      [](auto& c) { add_range(c, 2, 6, 7); },  // a second range, with `order: stream`
      [](auto& c) { add_range(c, 4, 0, 1); },
      [](auto& c) { add_range(c, 5, 0, 1); },
      [](auto& c) { add_range(c, 3, 0, 1).set_state(static_cast<PendingRow::State>(9)); },
      [](auto& c) { add_range(c, 3, 0, 1).set_state(PendingRow::DYING); },  // without an attempt
      [](auto& c) { add_range(c, 3, 0, 1).set_worker(std::string(129, 'w')); },
      [](auto& c) { c.set_id(0); },
      [](auto& c) { c.mutable_restore()->set_total(2); },
      [](auto& c) { c.mutable_restore()->mutable_subscription()->set_position(1000); },
      [](auto& c) { c.mutable_restore()->mutable_subscription()->clear_settings(); },
      [](auto& c) {
        add_range(c, 2, 4, 7);
        c.mutable_restore()->mutable_subscription()->mutable_settings()->set_order(
            v1::SubscriptionSettings::NONE);
      }};
  three_streams s;
  ConsumerCommand good = restore_command(30);
  add_range(good, 2, 0, 5);
  for (const auto& fault : faults) {
    CAPTURE(&fault - faults);
    ConsumerCommand c = good;
    fault(c);
    CHECK(send(s, c).code == errc::invalid_argument);
    CHECK(s.work() == nullptr);
  }
  CHECK(send(s, good).code == errc::none);
}

/// A work queue with 40,000 leases. It takes no checkpoints, which would be slow.
struct busy_queue {
  busy_queue() {
    (*this)(append_of(std::string(60'000, 'x'), "in/a", 60'000));
    ConsumerCommand c = restore_command(60'000);
    c.mutable_restore()->mutable_subscription()->mutable_settings()->set_order(
        v1::SubscriptionSettings::NONE);
    add_range(c, 2, 0, 60'000);
    REQUIRE(send(*this, c).code == errc::none);
    while (held.size() < 40'000)
      lease(1000);
  }

  append_outcome operator()(const proto::command& c) {
    const actors::applied_point at = state.applied();
    actors::applied_entry out;
    REQUIRE(state.apply(entry_of_write({&c, 1}, at.entry.index.next(), at.next_position, 1000), out)
                .ok());
    return out.outcomes.at(0);
  }

  void lease(std::uint32_t count) {
    v1::ConsumerAnswer answer;
    REQUIRE(answer.ParseFromString(send(*this, lease_command(count)).answer));
    for (const v1::Grant& g : answer.leases())
      held.push_back({g.row(), g.lease(), g.offset() + 1, 1000});
  }

  /// Finishes, delays, parks or extends some leases.
  void acknowledge(int count, bool only_extends) {
    ConsumerCommand c = proto::command_for({"work"});
    for (int i = 0; i < count; ++i) {
      v1::Ack& ack = *c.mutable_acknowledge()->add_acks();
      ack.set_lease(held[random() % held.size()].text());
      ack.set_action(only_extends ? v1::Ack::EXTEND : static_cast<v1::Ack::Action>(random() % 4));
    }
    REQUIRE(send(*this, c).code == errc::none);
  }

  actors::stream_state state;
  std::vector<proto::lease_id> held;
  std::minstd_rand random{1};  // NOLINT(cert-msc*): the test must repeat
};

TEST_CASE("backup of a subscription: its pages add up to the ranges at the last one") {
  busy_queue queue;
  const actors::subscription_table& table = queue.state.subscriptions();
  actors::subscription_table::backup_place place;
  backup::saved_consumers copy;
  int starts = 0;
  for (int pages = 1;; ++pages) {
    v1::SavedConsumers part;
    const bool done = table.save_ranges(place, queue.state.applied().next_position.value(), part);
    CHECK(part.ranges_size() < 20'000);
    starts += part.starts_over() ? 1 : 0;
    proto::backup_page page;
    proto::attach(page, part);
    REQUIRE(copy.take(page).ok());
    if (done) break;
    REQUIRE(pages < 20);
    // First more changes than the journal holds, and later more than a page.
    for (int i = 0; i < (pages == 1 ? 140 : pages == 3 ? 30 : 0); ++i)
      queue.acknowledge(1000, true);
    queue.acknowledge(500, false);
    queue.lease(300);
  }
  CHECK(starts == 2);
  const actors::range_table& ranges = table.find({"work"})->ranges();
  CHECK(std::cmp_equal(std::ranges::distance(copy.ranges()), ranges.size()));
  CHECK(std::ranges::all_of(copy.ranges(), [&](v1::RangeRow saved) {
    const actors::range* const r = ranges.find(saved.id());
    saved.clear_id();
    return r != nullptr && row_of(*r, 77, queue.state.tables().view).SerializeAsString() ==
                               saved.SerializeAsString();
  }));
}

TEST_CASE("position map: a position leads to the first restored record at or after it") {
  const std::array saved{proto::saved_run{2, 0, 3, 10, 0, {}},
                         proto::saved_run{3, 5, 2, 20, 0, {}}};
  backup::position_map map;
  for (std::uint64_t position = 0; position < 30; ++position)
    map.want(position);
  for (const proto::saved_run& r : saved)
    map.pass_saved(r);
  backup::position_map swapped = map;
  map.pass_stored({2, 0, 3, 100, 0, {}});
  map.pass_stored({3, 5, 2, 200, 0, {}});
  const std::pair<std::uint64_t, std::uint64_t> expected[] = {
      {0, 100}, {10, 100}, {12, 102}, {13, 200}, {20, 200}, {21, 201}, {22, 999}, {29, 999}};
  for (const auto& [before, after] : expected)
    CHECK(map.translate(before, 999) == after);
  swapped.pass_stored(saved[1]);
  swapped.pass_stored(saved[0]);
  CHECK_FALSE(swapped.keeps_order());
}

}  // namespace
}  // namespace cairn::testing
