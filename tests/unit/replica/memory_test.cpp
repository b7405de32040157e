// What a leader answers while the state fills its memory.
#include "actors/state/stream_state.hpp"
#include "proto/cairn/v1/undo.pb.h"
#include "proto/saved_consumers.hpp"
#include "proto/settings_codec.hpp"
#include "proto/subscriptions.hpp"
#include "tests/support/members.hpp"
#include "tests/unit/replica/trio.hpp"

#include <ranges>

namespace cairn::testing::memory_test {

namespace op = proto::op;

struct small_group : replica_group {
  static constexpr std::uint64_t k_budget_bytes = 32 * k_kib_bytes;

  explicit small_group(std::uint64_t count = 3) : replica_group(count) {
    proto::cluster_context context{"c", 10, {}, proto::k_cluster_version_max};
    for (std::uint64_t i = 1; i <= count; ++i)
      context.members.push_back(member_of(i));
    leader->it.change_membership(1, {}, proto::encode(context));
    tick(4);
    streams().memory.set_budget(k_budget_bytes);
  }

  [[nodiscard]] actors::applied_streams& streams() const { return leader->it.streams(); }
  request_id queue(std::span<const proto::command> write) {
    append_item item = proto::encode_write(write);
    item.id = ++last_id;
    item.deadline_ns = UINT64_MAX / 2;
    leader->it.append(1, {item});
    return last_id;
  }
  errc send(const proto::command& c) {
    queue({&c, 1});
    deliver();
    return leader->code(last_id);
  }
  template <class Op>
  errc call(const auto& message) {
    const std::string body = message.SerializeAsString();
    return send({.what = Op{body}});
  }
  static proto::command keyed(const std::string& key, subject_id who = k_no_subject) {
    proto::command c = append_of("x");
    c.identity = proto::identity_of_key(key);
    c.subject = who;
    return c;
  }
  errc produce(const std::string& id, std::uint64_t seq) {
    proto::command c = append_of("x");
    c.identity = proto::identity_of_producer(id, 0, seq);
    return send(c);
  }
  /// Creates the subscription "w", which has reached 1,000 records.
  v1::ConsumerCommand subscribe() {
    v1::ConsumerCommand c = proto::command_for({"w"});
    c.mutable_create()->mutable_settings()->set_stream(std::string(k_default_stream));
    c.mutable_create()->mutable_settings()->set_order(v1::SubscriptionSettings::NONE);
    REQUIRE(call<op::consumer>(c) == errc::none);
    REQUIRE(send(append_of(std::string(1000, 'x'), k_default_stream, 1000)) == errc::none);
    c.mutable_advance()->set_from(
        streams().with_state([](const actors::stream_state& state, const auto&) {
          return state.subscriptions().find({"w"})->position();
        }));
    c.mutable_advance()->set_to(streams().summary().applied.next_position.value());
    auto& records = *c.mutable_advance()->add_records();
    records.set_stream_id(1);
    records.set_count(1000);
    REQUIRE(call<op::consumer>(c) == errc::none);
    return c;
  }
  errc lease() {
    v1::ConsumerCommand c = proto::command_for({"w"});
    c.mutable_lease()->set_leases(1);
    c.mutable_lease()->set_records(1);
    const errc code = call<op::consumer>(c);
    v1::ConsumerAnswer granted;
    if (code == errc::none && granted.ParseFromString(leader->answer(last_id)->answer)) {
      const v1::Grant& one = granted.leases(0);
      held.push_back(proto::lease_id{one.row(), one.lease(), one.offset() + 1}.text());
    }
    return code;
  }
  /// Of the newest lease.
  v1::ConsumerCommand ack() {
    v1::ConsumerCommand c = proto::command_for({"w"});
    c.mutable_acknowledge()->add_acks()->set_lease(held.back());
    held.pop_back();
    return c;
  }
  /// Stores a result with a key.
  errc finish(const v1::ConsumerCommand& acks, bool in_new_stream = true) {
    const std::string name = "results/" + std::to_string(last_id);
    const std::string body = acks.SerializeAsString();
    proto::command c = keyed(name);
    if (in_new_stream) c.stream = name;
    c.acks = body;
    return send(c);
  }
  /// Calls `add` with the names "0", "1" and so on, until it is refused near the budget.
  void fill(const std::function<errc(const std::string&)>& add) const {
    errc code = errc::none;
    for (int i = 0; i < 300 && code == errc::none; ++i)
      code = add(std::to_string(i));
    REQUIRE(code == errc::overloaded);
    CHECK(streams().memory_used().lasting() > k_budget_bytes * 7 / 8);
    CHECK(streams().memory_used().lasting() < k_budget_bytes * 9 / 8);
  }

  replica_host* leader = &elect();
  request_id last_id = 0;
  std::vector<std::string> held;  // leases
};

TEST_CASE("memory: new keys are refused, while retries and other writes go on") {
  small_group group;
  group.fill([&](const std::string& key) { return group.send(small_group::keyed(key, 7)); });
  const log_index last = group.leader->it.core().log().last_index();
  CHECK(group.send(small_group::keyed("new", 7)) == errc::overloaded);
  CHECK(group.leader->it.core().log().last_index() == last);
  CHECK(group.send(small_group::keyed("0", 7)) == errc::none);
  CHECK(group.leader->answer(group.last_id)->replayed);
  CHECK(group.send(append_of("x")) == errc::none);
  CHECK(group.send(append_of("x", "new")) == errc::none);
  CHECK(group.send(small_group::keyed("of another subject", 8)) == errc::none);
  CHECK(group.produce("p", 0) == errc::none);
}

TEST_CASE("memory: the keys of many subjects leave a part of the reserve to other writes") {
  small_group group;
  group.fill([&](const std::string& key) {
    return group.send(small_group::keyed(key, 100 + group.last_id));
  });
  CHECK(group.send(append_of("x", "new")) == errc::none);
}

TEST_CASE("memory: turning compaction on is refused, and setting a retention is not") {
  small_group group;
  group.streams().memory.set_budget(0);
  const auto set = [&](std::string_view name) {
    op::configure change;
    const auto* const row = std::ranges::find_if(
        k_stream_settings, [name](const auto& one) { return one.name == name; });
    change.settings.at(static_cast<std::size_t>(row - k_stream_settings.begin())) = 1;
    return group.send({.stream = k_default_stream, .what = change});
  };
  CHECK(set("compact") == errc::overloaded);
  CHECK(set("retention_records") == errc::none);
}

TEST_CASE("memory: writes count before they are applied, and a retry waits for its original") {
  small_group group;
  for (int i = 0; i < 100; ++i)
    group.send(small_group::keyed(std::to_string(i)));
  for (int i = 100; i < 500; ++i)
    group.queue(std::array{small_group::keyed(std::to_string(i))});
  CHECK(group.send(small_group::keyed("100")) == errc::none);
  CHECK(group.leader->answer(group.last_id)->replayed);
  CHECK(group.leader->code(500) == errc::overloaded);
  CHECK(group.streams().memory_used().total() <= small_group::k_budget_bytes);
}

TEST_CASE("memory: a write that asks again while it waits counts only once") {
  const actors::state_tables state{actors::identity_limits{}};
  actors::memory_guard guard;
  guard.set_budget(small_group::k_budget_bytes);
  const std::array write{small_group::keyed("k")};
  REQUIRE_FALSE(guard.begin_group(state));
  for (int i = 0; i < 1000; ++i)
    REQUIRE_FALSE(guard.admit(state, write).has_value());
  for (int i = 0; !guard.admit(state, write); ++i) {
    REQUIRE(i < 1000);
    guard.count_admitted();
  }
}

TEST_CASE("memory: a follower applies what exceeds its own budget") {
  small_group group;
  actors::applied_streams& theirs = group.follower().it.streams();
  theirs.memory.set_budget(0);
  CHECK(group.send(small_group::keyed("k")) == errc::none);
  group.tick(4);
  CHECK(theirs.summary().keys == 1);
}

TEST_CASE("memory: keys expire although every write is refused") {
  small_group group(1);
  group.streams().memory.set_budget(11 * k_mib_bytes);
  std::vector<std::string> names(proto::k_parts_max);
  std::vector<proto::command> parts;
  for (std::string& name : names) {
    name = std::to_string(parts.size());
    parts.push_back(append_of("x", name));
  }
  const auto append = [&] {
    parts[0].identity = proto::identity_of_key(std::to_string(group.last_id));
    const request_id id = group.queue(parts);
    group.deliver();
    return group.leader->code(id);
  };
  while (append() == errc::none)
    REQUIRE(group.last_id < 100);
  group.now_ns += 601'000'000'000;
  group.tick(10);
  const log_index last = group.leader->it.core().log().last_index();
  group.tick(10);
  CHECK(group.leader->it.core().log().last_index() == last);
  CHECK(append() == errc::none);
}

TEST_CASE("memory: a producer that has all its receipts goes on") {
  small_group group;
  for (std::uint64_t seq = 0; seq < 5; ++seq)
    group.produce("old", seq);
  group.fill([&](const std::string& id) { return group.produce(id, 0); });
  CHECK(group.produce("old", 5) == errc::none);
  CHECK(group.produce("0", 0) == errc::none);
}

TEST_CASE("memory: streams and cursors count with their names, and deleting makes room") {
  small_group group;
  const std::string start(200, 'n');
  const auto set = [&](const std::string& name) {
    return group.send({.stream = k_default_stream, .what = op::set_cursor{start + name}});
  };
  SUBCASE("streams") {
    group.fill([&](const std::string& name) { return group.send(append_of("x", start + name)); });
    CHECK(group.send({.stream = start, .what = op::create{}}) == errc::overloaded);
    CHECK(group.send(append_of("x", start + "0")) == errc::none);
    CHECK(group.send({.stream = start + "0", .what = op::remove{}}) == errc::none);
    CHECK(group.send({.stream = start, .what = op::create{}}) == errc::none);
  }
  SUBCASE("cursors") {
    group.fill(set);
    CHECK(set("0") == errc::none);
    CHECK(group.send({.stream = k_default_stream, .what = op::remove_cursor{start + "0"}}) ==
          errc::none);
    CHECK(set("new") == errc::none);
  }
  CHECK(group.last_id < small_group::k_budget_bytes / start.size());
  CHECK(group.send(small_group::keyed("k")) == errc::none);
}

TEST_CASE("memory: topics, groups and transactional ids are refused") {
  small_group group;
  v1::KafkaCommand c;
  SUBCASE("topics") {
    c.mutable_create_topic()->mutable_row()->set_partitions(10);
    group.fill([&](const std::string& name) {
      c.mutable_create_topic()->set_stream(name);
      return group.call<op::kafka>(c);
    });
  }
  SUBCASE("groups") {
    c.mutable_commit()->set_generation(-1);
    c.mutable_commit()->add_offsets()->set_stream(std::string(k_default_stream));
    const auto commit = [&](const std::string& name) {
      c.mutable_commit()->set_group(name);
      return group.call<op::kafka>(c);
    };
    group.fill(commit);
    CHECK(commit("0") == errc::none);
  }
  SUBCASE("transactional ids") {
    v1::TransactionCommand init;
    init.set_epoch(-1);
    init.mutable_init()->set_timeout_ms(1000);
    group.fill([&](const std::string& id) {
      init.set_id(id);
      return group.call<op::transaction>(init);
    });
  }
}

TEST_CASE("memory: a restore opens no stream that does not fit") {
  small_group group;
  group.streams().memory.set_budget(0);
  proto::backup_page page{.step = proto::restore_step::open};
  page.streams.emplace_back().name = "s";
  const std::string bytes = proto::encode_page(page);
  CHECK(group.send({.what = op::restore{as_byte_span(bytes), 1}}) == errc::overloaded);
}

TEST_CASE("memory: a subscription gets no more rows until its workers finish some") {
  small_group group;
  const v1::ConsumerCommand advance = group.subscribe();
  group.fill([&](const std::string&) { return group.lease(); });
  CHECK(group.call<op::consumer>(advance) == errc::overloaded);
  CHECK(group.call<op::consumer>(group.ack()) == errc::none);
  CHECK(group.lease() == errc::none);
}

TEST_CASE("memory: results are stored in a full state, and then the next jobs wait") {
  small_group group;
  group.subscribe();
  for (int i = 0; i < 2; ++i)
    REQUIRE(group.lease() == errc::none);
  const v1::ConsumerCommand slow = group.ack();
  group.fill([&](const std::string& key) { return group.send(small_group::keyed(key)); });
  int jobs = 0;
  do {
    REQUIRE(group.finish(group.ack()) == errc::none);
    REQUIRE(++jobs < 20);
  } while (group.lease() == errc::none);
  CHECK(jobs > 3);
  CHECK(group.finish(slow) == errc::none);
  CHECK(group.finish(slow) == errc::lease_lost);
  CHECK(group.send(append_of("x")) == errc::none);

  group.streams().memory.set_budget(2 * small_group::k_budget_bytes);
  CHECK(group.lease() == errc::none);
}

TEST_CASE("memory: jobs that free more than their results take go on beyond the reserve") {
  small_group group;
  const v1::ConsumerCommand advance = group.subscribe();
  for (int i = 0; i < 40; ++i)
    REQUIRE(group.lease() == errc::none);
  while (!group.held.empty()) {  // each is then a ready row of one record
    v1::ConsumerCommand back = group.ack();
    back.mutable_acknowledge()->mutable_acks(0)->set_action(v1::Ack::DELAY);
    back.mutable_acknowledge()->mutable_acks(0)->set_delay_ms(0);
    REQUIRE(group.call<op::consumer>(back) == errc::none);
  }
  REQUIRE(group.lease() == errc::none);  // the long row goes to the end of the queue
  const std::uint64_t full = group.streams().memory_used().total();
  group.streams().memory.set_budget(full * 5 / 6);
  for (int i = 0; i < 10; ++i) {
    REQUIRE(group.finish(group.ack(), false) == errc::none);
    REQUIRE(group.lease() == errc::none);
  }
  CHECK(group.streams().memory_used().total() < full);
  REQUIRE(group.call<op::consumer>(advance) == errc::overloaded);
  CHECK(group.leader->answer(group.last_id)->detail.contains("further jobs of this subscription"));
}

TEST_CASE("memory: a refusal names what is refused, and advises waiting if keys fill much") {
  small_group group;
  for (int i = 0; i < 120; ++i)
    REQUIRE(group.send(append_of("x", std::to_string(i))) == errc::none);
  group.fill([&](const std::string& key) { return group.send(small_group::keyed(key)); });
  const std::string& said = group.leader->answer(group.last_id)->detail;
  CHECK(said.contains("streams take 0 and idempotency keys 0 of the"));
  CHECK(said.contains("refuses new idempotency keys. Keys expire after 10 minutes"));
}

TEST_CASE("memory: removals end for their memory, and the busiest subject's go first") {
  small_group group;
  group.streams().memory.set_budget(4 * small_group::k_budget_bytes);
  const auto lose = [&](const std::string& name, std::string_view sender) {
    REQUIRE(group.send(append_of("x", name)) == errc::none);
    return group.send({.stream = name, .what = op::remove{}, .sender = sender});
  };
  const auto oldest_subject = [&] {
    return group.streams().with_state([](const actors::stream_state& state, const auto&) {
      return state.kept().all().begin()->second->subject();
    });
  };
  const std::string patch = proto::encode_patch({{*setting_number("undo_ms"), 3'600'000}});
  REQUIRE(group.send({.what = op::patch_settings{patch}}) == errc::none);
  group.tick(2);
  REQUIRE(lose("mistake", "ada") == errc::none);
  int refusals = 0;
  for (int i = 0; i < 400; ++i) {
    // The leader ends removals once in a tick.
    if (lose(std::to_string(i), "busy") == errc::overloaded) {
      ++refusals;
      CHECK(group.send({.stream = k_default_stream, .what = op::configure{}}) == errc::none);
      group.tick(1);
      REQUIRE(lose(std::to_string(i), "busy") == errc::none);
    }
    REQUIRE(group.streams().memory_used().total() < 4 * small_group::k_budget_bytes);
  }
  CHECK(refusals > 0);
  CHECK(group.streams().summary().kept_removals > 50);
  CHECK(oldest_subject() == "ada");
  CHECK(group.streams().memory.take_shrunk());

  // They give way to streams, except for the newest.
  for (int i = 0; group.send(append_of("x", "s" + std::to_string(i))) == errc::none; ++i)
    REQUIRE(i < 1000);
  group.tick(2);
  CHECK(group.streams().summary().streams > 700);
  CHECK(group.streams().summary().kept_removals < 10);
  CHECK(group.follower().it.streams().summary().kept_removals < 10);
  CHECK(oldest_subject() == "ada");
}

TEST_CASE("memory: an undo pushes out no removal, and its subscriptions' rows count") {
  small_group group;
  group.streams().memory.set_budget(4 * small_group::k_budget_bytes);
  const std::string patch = proto::encode_patch({{*setting_number("undo_ms"), 3'600'000}});
  REQUIRE(group.send({.what = op::patch_settings{patch}}) == errc::none);
  for (int i = 0; i < 200; ++i) {
    group.tick(1);
    REQUIRE(group.send(append_of("x", std::to_string(i))) == errc::none);
    REQUIRE(group.send({.stream = std::to_string(i), .what = op::remove{}}) == errc::none);
  }
  group.tick(2);
  const auto kept = [&] {
    return group.streams().with_state(
        [](const actors::stream_state& state, const auto&) { return state.kept().all(); });
  };
  const auto restore = [&](const proto::backup_page& page) {
    const std::string bytes = proto::encode_page(page);
    const errc code = group.send({.what = op::restore{as_byte_span(bytes), 1}});
    group.tick(2);
    return code;
  };
  const auto rows = kept();
  REQUIRE(rows.size() < 200);
  proto::saved_stream copy;
  for (const auto& [number, row] : rows | std::views::reverse | std::views::take(40)) {
    copy.name = row->streams(0).name();
    copy.cursors = {{proto::undo_mark{row->position(), row->streams(0).id()}.text(), {}}};
    REQUIRE(restore({.step = proto::restore_step::open, .streams = {copy}}) == errc::none);
  }
  CHECK(kept().size() == rows.size());

  copy.cursors.clear();
  copy.id = group.streams().with_state(
      [&](const actors::stream_state& state, const auto&) { return state.find(copy.name)->id; });
  proto::backup_page finish{.step = proto::restore_step::finish, .streams = {copy}};
  v1::SavedPlaces places;
  places.add_places()->set_id(copy.id);
  for (int i = 0; i < 1000; ++i)
    places.mutable_places(0)->add_ranges()->set_end(1);
  proto::attach(finish, places);
  CHECK(restore(finish) == errc::overloaded);

  group.streams().memory.set_budget(group.streams().memory_used().total());
  CHECK(group.send({.stream = k_default_stream, .what = op::merge{"x"}}) == errc::overloaded);
}

TEST_CASE("memory: a process near its limit keeps the state at its size") {
  small_group group;
  actors::memory_guard& guard = group.streams().memory;
  const auto create = [&](int i) { return group.send(append_of("x", std::to_string(i))); };
  guard.follow_process(1000, group.streams().memory_used());
  CHECK(guard.budget_bytes() == small_group::k_budget_bytes / 4);
  guard.follow_process(0, {});
  for (int i = 0; i < 100; ++i)
    REQUIRE(create(i) == errc::none);
  guard.follow_process(1000, group.streams().memory_used());
  CHECK(create(100) == errc::overloaded);

  REQUIRE(group.send({.stream = "0", .what = op::remove{}}) == errc::none);
  guard.follow_process(1000, group.streams().memory_used());  // no new peak
  CHECK(create(100) == errc::none);
  CHECK(create(101) == errc::overloaded);
  guard.follow_process(0, {});
  CHECK(create(101) == errc::none);
}

TEST_CASE("memory: the leader obeys a follower's lower budget, and says so") {
  small_group group;
  group.streams().memory.set_budget(k_mib_bytes);
  group.streams().memory.set_members_budget(small_group::k_budget_bytes);
  group.fill([&](const std::string& key) { return group.send(small_group::keyed(key)); });
  CHECK(group.leader->answer(group.last_id)->detail.starts_with("a follower's memory is full"));
}

}  // namespace cairn::testing::memory_test
