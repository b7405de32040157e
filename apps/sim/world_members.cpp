// Members of consumer groups. They follow Kafka's protocol, but they stall, die and lose answers.
#include "apps/sim/world.hpp"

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
    if (claimed.find(partition) == std::string::npos || own.find(partition) != std::string::npos)
      assigns[to].second += partition;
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
  if (moves) m.has_coordinator = false;
  if (moves && m.next == member_step::work) return true;
  m.next = member_step::join;
  if (is_out) m.id.clear();
  if (is_out || error == v1::GROUP_ILLEGAL_GENERATION) m.owned.clear();
  return true;
}

}  // namespace

void world::member_soon(std::uint64_t id, std::uint64_t within_ns) {
  if (faults_ && random_.one_in(swarm_.stall_one_in))
    within_ns = 3 * swarm_.session_ms * k_ns_per_ms;
  time_.after(1 + random_.below(within_ns), [this, id, turn = ++members_[id].turn] {
    if (members_[id].turn == turn && failure_.empty()) member_acts(id);
  });
}

void world::member_acts(std::uint64_t id) {
  group_member& m = members_[id];
  if (faults_ && random_.one_in(swarm_.stall_one_in)) {
    end_member(id, member_step::join);
    return member_soon(id, 2 * swarm_.session_ms * k_ns_per_ms);
  }
  if (!m.has_coordinator) {
    const auto found = coordinator_seen_by(*machines_[any_machine()]);
    if (!found) return member_soon(id, 100 * k_ns_per_ms);
    m.machine = *found;
    m.has_coordinator = true;
  }
  // Also on its way to a join, as real clients do.
  if (faults_ && !m.owned.empty() && random_.coin()) commit_offsets(m);
  v1::GroupCall call = call_of(m);
  if (m.next == member_step::join) {
    if (!m.cooperates) m.owned.clear();
    add_join(call, m, swarm_.session_ms);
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
  call_coordinator(m.machine, call,
                   [this, id, turn, sent_ns = time_.now_ns()](const v1::GroupAnswer& answer) {
                     if (members_[id].turn == turn) member_hears(id, answer, sent_ns);
                   });
  const std::uint64_t wait_ms =
      call.has_heartbeat() ? swarm_.session_ms / 4 : 2 * swarm_.session_ms;
  time_.after(wait_ms * k_ns_per_ms, [this, id, turn] {
    if (members_[id].turn != turn) return;
    handle_refusal(members_[id], v1::GROUP_UNAVAILABLE);
    member_soon(id, 1);
  });
}

void world::member_hears(std::uint64_t id, const v1::GroupAnswer& answer, std::uint64_t sent_ns) {
  group_member& m = members_[id];
  note(m.machine, "answers a member: member, step, error", id, static_cast<std::uint64_t>(m.next),
       static_cast<std::uint64_t>(answer.error()));
  if (answer.error() == v1::GROUP_MEMBER_ID_REQUIRED) m.id = answer.member();
  if (handle_refusal(m, answer.error())) return member_soon(id, 100 * k_ns_per_ms);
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
  member_soon(id, (m.next == member_step::work ? swarm_.session_ms / 4 : 20) * k_ns_per_ms);
}

// The process ends, with or without a word. Its calls and commits may still be under way.
void world::end_member(std::uint64_t id, group_member::step then) {
  group_member& m = members_[id];
  if (m.has_coordinator && random_.one_in(3)) {
    v1::GroupCall call = call_of(m);
    call.mutable_leave()->add_members()->set_id(m.id);
    call_coordinator(m.machine, call, [](const v1::GroupAnswer&) {});
  }
  ++m.turn;
  m.next = then;
  m.id.clear();
  m.owned.clear();
  m.generation = -1;
}

void world::call_coordinator(std::uint64_t index, const v1::GroupCall& sent,
                             std::function<void(const v1::GroupAnswer&)> done) {
  const auto call = std::make_shared<const v1::GroupCall>(sent);
  const auto answered = [this, index, call, done = std::move(done)](const v1::GroupAnswer& answer) {
    if (call->has_sync() && answer.error() == v1::GROUP_OK) {
      if (auto broken = groups_->saw_assignment(*call, answer); !broken.empty())
        return fail(index, broken);
    }
    if (faults_ && random_.one_in(40)) return;  // the connection breaks
    time_.after(random_.below(k_ns_per_ms), [done, answer] { done(answer); });
  };
  to_coordinator(index, random_.below(k_ns_per_ms), [call, answered](kafka_port& port) {
    port.calls[++port.last_id] = answered;
    port.coordinator.call(port.last_id, call);
  });
}

// The port asks the coordinator, and then writes. Much can happen in between.
void world::commit_offsets(const group_member& m) {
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
  call_coordinator(m.machine, call, [this, c, index = m.machine](const auto& answer) mutable {
    if (answer.error() != v1::GROUP_OK) return;
    c.mutable_commit()->set_term(answer.term());
    const std::string body = c.SerializeAsString();
    const std::uint64_t delay_ms = random_.one_in(4) ? random_.below(swarm_.session_ms) : 0;
    write_as_kafka(index, {.what = proto::op::kafka{body}}, delay_ms * k_ns_per_ms,
                   [](const append_outcome&) {});
  });
}

}  // namespace cairn::sim
