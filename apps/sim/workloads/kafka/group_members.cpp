#include "apps/sim/workloads/kafka/group_members.hpp"

#include "apps/sim/model/names.hpp"

namespace cairn::sim {
namespace {

using member_step = group_member::step;

// Spreads the partitions. One that another member still claims goes to nobody in this generation.
std::vector<std::pair<std::string, partition_set>> assignments_for(const v1::Generation& led,
                                                                   std::uint64_t turn) {
  std::vector<std::pair<std::string, partition_set>> assigns;
  partition_set claimed;
  for (const v1::GroupMember& m : led.members()) {
    assigns.emplace_back(m.id(), "");
    claimed += m.protocols(0).metadata();
  }
  for (std::uint32_t i = 0; i < k_topic_partitions_max && !assigns.empty(); ++i) {
    const auto partition = static_cast<char>('0' + i);
    const std::size_t to = (i + turn) % assigns.size();
    const std::string& own = led.members(static_cast<int>(to)).protocols(0).metadata();
    if (!claimed.contains(partition) || own.contains(partition)) assigns[to].second += partition;
  }
  return assigns;
}

v1::GroupCall call_of(const group_member& m) {
  v1::GroupCall call;
  call.set_group(m.group);
  call.set_member(m.id);
  if (!m.instance.empty()) call.set_instance(m.instance);
  call.set_generation(m.generation);
  call.set_subject(m.cooperates ? 1 : k_no_subject);
  return call;
}

void add_join(v1::GroupCall& call, const group_member& m, std::uint64_t session_ms) {
  v1::GroupCall::Join& join = *call.mutable_join();
  join.set_protocol_type("consumer");
  join.set_needs_id(m.turn % 2 == 0);
  join.set_can_skip(m.turn % 4 < 2);
  v1::GroupMember& about = *join.mutable_member();
  about.set_id(m.id);
  if (!m.instance.empty()) about.set_instance(m.instance);
  about.set_session_timeout_ms(static_cast<std::int32_t>(session_ms));
  about.set_rebalance_timeout_ms(static_cast<std::int32_t>(session_ms));
  about.add_protocols()->set_name("spread");
  about.mutable_protocols(0)->set_metadata(m.owned);
}

/// False if the answer is no error.
bool handle_refusal(group_member& m, v1::GroupError error) {
  if (error == v1::GROUP_OK) return false;
  const bool moves = error == v1::GROUP_NOT_COORDINATOR || error == v1::GROUP_UNAVAILABLE;
  const bool is_out = error == v1::GROUP_UNKNOWN_MEMBER || error == v1::GROUP_FENCED_INSTANCE;
  if (moves) m.coordinator = nullptr;
  if (moves && m.next == member_step::work) return true;
  m.next = member_step::join;
  if (is_out) m.id.clear();
  if (is_out || error == v1::GROUP_ILLEGAL_GENERATION) m.owned.clear();
  return true;
}

}  // namespace

void group_members::draw(swarm& s, dice& d) {
  s.set(opt::group_members, d.between(2, 5));
  s.set(opt::cooperative_members, d.one_of({0, 2, s[opt::group_members]}));
  s.set(opt::session_ms, d.between(2000, 4000));
  s.set(opt::stall_one_in, d.between(10, 60));
}

void group_members::start() {
  for (std::uint64_t number = 0; number < options_[opt::group_members]; ++number) {
    const bool cooperates = number < options_[opt::cooperative_members];
    members_.push_back(
        {.number = number,
         .group = cooperates ? "cooperative" : "eager",
         .instance = !cooperates && number % 2 == 0 ? fmt::format("pod{}", number) : "",
         .cooperates = cooperates});
    act_soon(members_.back(), k_ns_per_s);
  }
}

bool group_members::stalls() {
  return cluster_.has_faults() && random_.one_in(options_[opt::stall_one_in]);
}

void group_members::act_soon(group_member& m, std::uint64_t within_ns) {
  if (stalls()) within_ns = 3 * ns_of(opt::session_ms);
  cluster_.after(1 + random_.below(within_ns), [this, &m, turn = ++m.turn] {
    if (m.turn == turn && cluster_.ok()) act(m);
  });
}

void group_members::act(group_member& m) {
  if (stalls()) {
    end(m, member_step::join);
    return act_soon(m, 2 * ns_of(opt::session_ms));
  }
  if (m.coordinator == nullptr) m.coordinator = ports_.seen_by(any_node());
  if (m.coordinator == nullptr) return act_soon(m, 100 * k_ns_per_ms);
  // Also on its way to a join, as real clients do.
  if (cluster_.has_faults() && !m.owned.empty() && random_.coin()) commit_offsets(m);
  v1::GroupCall call = call_of(m);
  if (m.next == member_step::join) {
    if (!m.cooperates) m.owned.clear();
    add_join(call, m, options_[opt::session_ms]);
  } else if (m.next == member_step::sync) {
    call.mutable_sync();
    for (const auto& [member, partitions] : m.assigns) {
      v1::GroupMember& one = *call.mutable_sync()->add_assignments();
      one.set_id(member);
      one.set_assignment(partitions);
    }
  } else {
    call.mutable_heartbeat();
  }
  const std::uint64_t turn = ++m.turn;
  ports_.call(*m.coordinator, call,
              [this, &m, turn, sent_ns = cluster_.now_ns()](const v1::GroupAnswer& answer) {
                if (m.turn == turn) hear(m, answer, sent_ns);
              });
  const std::uint64_t wait_ms =
      call.has_heartbeat() ? options_[opt::session_ms] / 4 : 2 * options_[opt::session_ms];
  cluster_.after(wait_ms * k_ns_per_ms, [this, &m, turn] {
    if (m.turn != turn) return;
    handle_refusal(m, v1::GROUP_UNAVAILABLE);
    act_soon(m, 1);
  });
}

void group_members::hear(group_member& m, const v1::GroupAnswer& answer, std::uint64_t sent_ns) {
  m.coordinator->note("answers a member: member, step, error", m.number,
                      static_cast<std::uint64_t>(m.next),
                      static_cast<std::uint64_t>(answer.error()));
  if (answer.error() == v1::GROUP_MEMBER_ID_REQUIRED) m.id = answer.member();
  if (handle_refusal(m, answer.error())) return act_soon(m, 100 * k_ns_per_ms);
  if (m.next == member_step::join) {
    m.id = answer.member();
    m.generation = answer.generation().number();
    m.assigns = assignments_for(answer.generation(), m.cooperates ? 0 : random_.below(4));
    m.next = member_step::sync;
  } else if (m.next == member_step::sync) {
    // It tells the group that it has given partitions up, so that others can get them.
    const bool revokes = !std::ranges::includes(answer.assignment(), m.owned);
    m.owned = answer.assignment();
    m.next = revokes ? member_step::join : member_step::work;
  } else {
    m.confirmed_ns = sent_ns;
  }
  act_soon(m, (m.next == member_step::work ? options_[opt::session_ms] / 4 : 20) * k_ns_per_ms);
}

// The process ends, with or without a word. Its calls and commits may still be under way.
void group_members::end(group_member& m, group_member::step then) {
  if (m.coordinator != nullptr && random_.one_in(3)) {
    v1::GroupCall call = call_of(m);
    call.mutable_leave()->add_members()->set_id(m.id);
    ports_.call(*m.coordinator, call, [](const v1::GroupAnswer&) {});
  }
  ++m.turn;
  m.next = then;
  m.id.clear();
  m.owned.clear();
  m.generation = -1;
}

// The port asks the coordinator, and then writes. Much can happen in between.
void group_members::commit_offsets(const group_member& m) {
  v1::KafkaCommand c;
  c.mutable_commit()->set_group(m.group);
  c.mutable_commit()->set_member(m.id);
  c.mutable_commit()->set_generation(m.generation);
  for (const char partition : m.owned) {
    v1::KafkaCommand::Commit::Offset& to = *c.mutable_commit()->add_offsets();
    to.set_stream(partition_stream(k_topic_names[0], static_cast<std::uint32_t>(partition - '0')));
    to.set_offset(m.turn % 5 == 0 ? -2 : static_cast<std::int64_t>(m.turn));
    to.set_text(std::string(1, partition));
  }
  v1::GroupCall call = call_of(m);
  call.mutable_check_commit();
  ports_.call(*m.coordinator, call, [this, c, &n = *m.coordinator](const auto& answer) mutable {
    if (answer.error() != v1::GROUP_OK) return;
    c.mutable_commit()->set_term(answer.term());
    if (answer.has_generation()) c.mutable_commit()->set_generation(answer.generation().number());
    const std::string body = c.SerializeAsString();
    const std::uint64_t delay_ms = random_.one_in(4) ? random_.below(options_[opt::session_ms]) : 0;
    ports_.write(n, {.what = proto::op::kafka{body}}, delay_ms * k_ns_per_ms,
                 [](const append_outcome&) {});
  });
}

bool group_members::are_stable(std::uint64_t since_ns) const {
  std::map<std::string, int> sizes;
  std::map<std::string, partition_set> owned;
  for (const group_member& m : members_) {
    const auto stored = checker_.latest().find(m.group);
    if (m.next != group_member::step::work || m.confirmed_ns <= since_ns ||
        stored == checker_.latest().end() || stored->second.number() != m.generation)
      return false;
    ++sizes[m.group];
    owned[m.group] += m.owned;
  }
  return std::ranges::all_of(sizes, [&](const auto& group) {
    return checker_.latest().at(group.first).members_size() == group.second &&
           owned[group.first].size() == k_topic_partitions_max;
  });
}

void group_members::settle() {
  // After a session without a change, no call of a member that has died is still under way.
  const auto wait = [this](const char* what, std::uint64_t quiet_ns) {
    std::uint64_t changes = 0;
    std::uint64_t since_ns = cluster_.now_ns();
    return cluster_.run_until(what, [&] {
      const std::uint64_t now = checker_.generations + checker_.replacements;
      if (std::exchange(changes, now) != now) since_ns = cluster_.now_ns();
      return are_stable(since_ns + quiet_ns) && cluster_.has_converged();
    });
  };
  if (!wait("waits for stable groups", ns_of(opt::session_ms))) return;

  const std::uint64_t generations = checker_.generations;
  node* const coordinator = ports_.seen_by(*cluster_.leader());
  (coordinator != nullptr ? coordinator : cluster_.leader())->crash();
  if (!wait("waits for the next coordinator", 0)) return;
  if (checker_.generations != generations)
    return cluster_.fail("a failover has caused a rebalance");

  for (group_member& m : members_)
    end(m, group_member::step::gone);
  cluster_.run_until("waits for empty groups and the last batches", [this] {
    return std::ranges::all_of(checker_.latest(),
                               [](const auto& group) { return group.second.members().empty(); }) &&
           earlier<producers>().are_done() && ports_.is_idle() && cluster_.is_at_rest();
  });
}

std::string group_members::describe() const {
  std::string text;
  for (const group_member& m : members_) {
    text += fmt::format("member '{}' of {}: step {} generation {} owns '{}'\n", m.id, m.group,
                        static_cast<int>(m.next), m.generation, m.owned);
  }
  return text;
}

}  // namespace cairn::sim
