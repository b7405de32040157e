// A coordinator on a real applied state, with a log that the test controls.
#pragma once

#include "actors/groups/coordinator.hpp"
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/stream_state.hpp"

#include <deque>
#include <doctest/doctest.h>

namespace cairn::testing {

/// What a client knows and sends.
struct consumer {
  std::string name;
  std::string instance{};  ///< empty: a dynamic member
  std::vector<std::string> protocols{"range"};
  std::string metadata = "topics";
  std::string type = "consumer";
  std::string group = "g";
  std::int32_t session_ms = 10'000;
  std::int32_t rebalance_ms = 60'000;
  bool needs_id = false;
  bool can_skip = false;
  subject_id subject = k_no_subject;
  std::string id{};
  std::int32_t generation = -1;

  [[nodiscard]] v1::GroupCall call() const {
    v1::GroupCall c;
    c.set_group(group);
    c.set_member(id);
    if (!instance.empty()) c.set_instance(instance);
    c.set_generation(generation);
    c.set_subject(subject);
    return c;
  }
  void fill(v1::GroupMember& m) const {
    m.set_id(id);
    if (!instance.empty()) m.set_instance(instance);
    m.set_client_id(name);
    m.set_session_timeout_ms(session_ms);
    m.set_rebalance_timeout_ms(rebalance_ms);
    for (const std::string& known : protocols) {
      v1::GroupProtocol& protocol = *m.add_protocols();
      protocol.set_name(known);
      protocol.set_metadata(known + " " + metadata);
    }
  }
};

class group_rig {
public:
  using call_id = groups::call_id;

  explicit group_rig(const groups::limits& limit = {})
      : core([this](const auto& look) { look(state.groups()); }, limit) {
    new_term();
  }

  /// Takes the core's effects. Commits its stores unless `holds_log`.
  void run() {
    for (bool busy = true; std::exchange(busy, false);) {
      core.check();
      groups::effects out = core.take();
      for (auto& [id, answer] : out.answers)
        REQUIRE_MESSAGE(answers.emplace(id, std::move(answer)).second, "answered twice");
      notices.insert(notices.end(), out.notices.begin(), out.notices.end());
      stores.insert(stores.end(), out.stores.begin(), out.stores.end());
      if (out.barrier) barrier = out.barrier;
      if (holds_log) return;
      busy = barrier || !stores.empty();
      if (barrier) core.barrier_ended(*std::exchange(barrier, {}), true);
      for (const append_item& store : std::exchange(stores, {}))
        core.store_ended(apply(store));
    }
  }
  append_outcome apply(const append_item& item) {
    raft::entry e;
    e.index = state.applied().entry.index.next();
    e.term = term;
    e.base_offset = next_;
    e.record_count = item.record_count;
    e.timestamp_ms = 1'700'000'000'000;
    e.payload = item.payload;
    next_ = e.next_offset();
    actors::applied_entry out;
    REQUIRE(state.apply(e, out).ok());
    out.outcomes.at(0).id = item.id;
    return out.outcomes[0];
  }
  v1::GroupError apply(const v1::KafkaCommand& c) {
    const std::string body = c.SerializeAsString();
    const proto::command command{.what = proto::op::kafka{body}};
    v1::KafkaAnswer answer;
    REQUIRE(answer.ParseFromString(apply(proto::encode_write({&command, 1})).answer));
    return answer.error();
  }
  /// Ends the oldest store. With an error it is not applied; it is returned for later.
  append_item end_store(errc code = errc::none) {
    REQUIRE_FALSE(stores.empty());
    append_item store = stores.front();
    stores.pop_front();
    core.store_ended(code == errc::none ? apply(store)
                                        : append_outcome{.id = store.id, .code = code});
    run();
    return store;
  }
  void new_term(groups::seat who = groups::seat::self) {
    term = term_id(term.value() + 1);
    core.set_seat(who, term, term.value());
    run();
  }
  void wait(std::uint64_t ms) {
    for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms;) {
      now_ms = std::min(end_ms, core.next_deadline_ms().value_or(end_ms));
      core.advance(now_ms);
      run();
    }
  }

  call_id send(const v1::GroupCall& c) {
    core.call(++last_call, std::make_shared<v1::GroupCall>(c));
    run();
    return last_call;
  }
  [[nodiscard]] bool waits(call_id id) const { return !answers.contains(id); }
  [[nodiscard]] const v1::GroupAnswer& answer(call_id id) const {
    REQUIRE_FALSE(waits(id));
    return answers.at(id);
  }
  [[nodiscard]] int error(call_id id) const { return answer(id).error(); }

  call_id join(const consumer& who) {
    v1::GroupCall c = who.call();
    who.fill(*c.mutable_join()->mutable_member());
    c.mutable_join()->set_protocol_type(who.type);
    c.mutable_join()->set_needs_id(who.needs_id);
    c.mutable_join()->set_can_skip(who.can_skip);
    return send(c);
  }
  /// Lets the client learn from the answer to its join.
  const v1::GroupAnswer& joined(consumer& who, call_id id) const {
    REQUIRE(error(id) == 0);
    who.id = answer(id).member();
    who.generation = answer(id).generation().number();
    return answer(id);
  }
  /// As the leader, it gives each of `members` its name.
  call_id sync(const consumer& who, const std::vector<consumer*>& members = {}) {
    v1::GroupCall c = who.call();
    c.mutable_sync();
    for (const consumer* const one : members) {
      v1::GroupMember& assigned = *c.mutable_sync()->add_assignments();
      assigned.set_id(one->id);
      assigned.set_assignment(one->name);
    }
    return send(c);
  }
  int heartbeat(const consumer& who) {
    v1::GroupCall c = who.call();
    c.mutable_heartbeat();
    return error(send(c));
  }
  int check_commit(const consumer& who, bool transactional = false) {
    v1::GroupCall c = who.call();
    c.mutable_check_commit()->set_transactional(transactional);
    return error(send(c));
  }
  /// What the Kafka port writes for a transaction's commit, once the coordinator has allowed it.
  v1::KafkaCommand checked_commit(const consumer& who) {
    REQUIRE(check_commit(who, true) == 0);
    const v1::GroupAnswer& checked = answer(last_call);
    v1::KafkaCommand c;
    c.mutable_commit()->set_group(who.group);
    c.mutable_commit()->set_member(who.id);
    c.mutable_commit()->set_term(checked.term());
    c.mutable_commit()->set_generation(checked.has_generation() ? checked.generation().number()
                                                                : who.generation);
    return c;
  }
  call_id leave(const std::vector<consumer>& members) {
    v1::GroupCall c = members.at(0).call();
    for (const consumer& one : members)
      one.fill(*c.mutable_leave()->add_members());
    return send(c);
  }
  const v1::GroupAnswer& describe(const std::string& group = "g") {
    v1::GroupCall c;
    c.set_group(group);
    c.mutable_describe();
    return answer(send(c));
  }
  /// Lets them join, in this order, until their joins are answered.
  void join_all(const std::vector<consumer*>& members) {
    std::vector<call_id> joins;
    joins.reserve(members.size());
    for (const consumer* const one : members)
      joins.push_back(join(*one));
    if (waits(joins[0])) wait(groups::limits{}.gather_ms);
    for (std::size_t i = 0; i < members.size(); ++i)
      joined(*members[i], joins[i]);
  }
  /// A whole rebalance.
  void stabilise(const std::vector<consumer*>& members) {
    join_all(members);
    for (const consumer* const one : members)
      sync(*one, members);
    REQUIRE(describe(members[0]->group).state() == v1::GROUP_STABLE);
  }
  [[nodiscard]] v1::Generation stored(const std::string& group = "g") const {
    const auto* const found = state.groups().find(group);
    return found == nullptr ? v1::Generation() : found->row.generation();
  }

  actors::stream_state state;
  groups::coordinator core;
  term_id term;
  std::uint64_t now_ms = 0;
  bool holds_log = false;
  std::optional<std::uint64_t> barrier;
  std::deque<append_item> stores;
  call_id last_call = 0;
  std::map<call_id, v1::GroupAnswer> answers;
  std::vector<groups::notice> notices;

private:
  record_offset next_;
};

}  // namespace cairn::testing
