// Drives the coordinator of consumer groups on each machine, and checks the groups after the
// faults.
#include "actors/replica/promotion.hpp"
#include "apps/sim/world.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_coordinator_request_ns = 3 * k_ns_per_s;
/// For each step after the faults.
constexpr std::uint64_t k_settle_ns = 60 * k_ns_per_s;

}  // namespace

void world::start_kafka_clients() {
  if (!groups_) return;
  producers_.resize(swarm_.batch_producers);
  for (std::uint64_t id = 0; id < producers_.size(); ++id)
    produce(id);
  for (std::uint64_t id = 0; id < swarm_.group_members; ++id) {
    const bool cooperates = swarm_.cooperative_members > id;
    members_.push_back({.group = cooperates ? "cooperative" : "eager",
                        .instance = !cooperates && id % 2 == 0 ? fmt::format("pod{}", id) : "",
                        .cooperates = cooperates});
    member_soon(id, k_ns_per_s);
  }
}

// As actors::coordinator_of(), which needs CAF.
std::optional<std::uint64_t> world::coordinator_seen_by(const machine& m) const {
  if (!m.up() || m.status.leader == raft::k_nobody) return std::nullopt;
  std::optional<std::uint64_t> first;
  const raft::node_set standbys = actors::standbys_of(m.status.config);
  for (const raft::node_id node : m.status.config.members()) {
    const std::uint64_t index = node.value() - 1;
    if (index < swarm_.without_kafka || raft::holds(standbys, node)) continue;
    if (node == m.status.leader) return index;
    first = std::min(first.value_or(index), index);
  }
  return first;
}

void world::update_seat(std::uint64_t index) {
  if (!groups_) return;
  to_coordinator(index, random_.below(swarm_.mailbox_us * 1000), [this, index](kafka_port& port) {
    const machine& m = *machines_[index];
    const auto chosen = coordinator_seen_by(m);
    const groups::seat taken = chosen == index ? groups::seat::self : groups::seat::other;
    port.coordinator.set_seat(chosen ? taken : groups::seat::nobody, m.status.term, random_.next());
  });
}

void world::to_coordinator(std::uint64_t index, std::uint64_t delay_ns,
                           std::function<void(kafka_port&)> input) {
  on_machine(index, delay_ns, [this, index, input = std::move(input)](machine& m) {
    m.kafka->coordinator.advance(time_.now_ns() / k_ns_per_ms);
    input(*m.kafka);
    m.kafka->coordinator.check();
    carry_out(index, m.kafka->coordinator.take());
  });
}

void world::carry_out(std::uint64_t index, groups::effects out) {
  machine& m = *machines_[index];
  for (const auto& [id, answer] : out.answers) {
    const auto call = m.kafka->calls.extract(id);
    if (call.empty()) return fail(index, fmt::format("group call {} was answered twice", id));
    call.mapped()(answer);
  }
  for (const groups::notice& n : out.notices) {
    note(index, "group notice: kind, generation, members", static_cast<std::uint64_t>(n.what),
         static_cast<std::uint64_t>(n.generation), n.members);
  }
  const std::uint64_t deadline_ns = time_.now_ns() + k_coordinator_request_ns;
  if (out.barrier || !out.stores.empty()) drive_soon(index);
  if (out.barrier) m.replica->barrier(kafka_port::k_coordinator, *out.barrier, deadline_ns);
  for (append_item& store : out.stores) {
    store.deadline_ns = deadline_ns;
    m.replica->append(kafka_port::k_coordinator, {std::move(store)});
  }
  const std::uint64_t due_ms = m.kafka->coordinator.next_deadline_ms().value_or(UINT64_MAX);
  if (due_ms >= m.kafka->alarm_ms) return;
  m.kafka->alarm_ms = due_ms;
  to_coordinator(index, std::max(due_ms * k_ns_per_ms, time_.now_ns()) - time_.now_ns(),
                 [due_ms](kafka_port& port) {
                   if (port.alarm_ms == due_ms) port.alarm_ms = UINT64_MAX;
                 });
}

void world::take_kafka_outcomes(std::uint64_t index, const actors::client_outcomes& answer) {
  for (const append_outcome& outcome : answer.outcomes.items) {
    if (answer.client == kafka_port::k_coordinator) {
      to_coordinator(index, 0,
                     [outcome](kafka_port& port) { port.coordinator.store_ended(outcome); });
    } else if (const auto write = machines_[index]->kafka->writes.extract(outcome.id)) {
      write.mapped()(outcome);
    } else {
      return fail(index, fmt::format("Kafka write {} was answered twice", outcome.id));
    }
  }
}

// --- after the faults ----------------------------------------------------------------------------

bool world::run_until(const char* what, const std::function<bool()>& holds) {
  note(k_world, what);
  const std::uint64_t end_ns = time_.now_ns() + k_settle_ns;
  for (std::uint64_t look_ns = 0; failure_.empty();) {
    if (!time_.run_one(end_ns)) fail(k_world, fmt::format("liveness: in vain it {}", what));
    if (time_.now_ns() < look_ns) continue;
    look_ns = time_.now_ns() + 20 * k_ns_per_ms;
    if (holds()) break;
  }
  return failure_.empty();
}

// True if the committed generations have exactly our members, and each knows that it is current.
bool world::groups_are_stable(std::uint64_t since_ns) const {
  std::map<std::string, int> sizes;
  std::map<std::string, partition_set> owned;
  for (const group_member& m : members_) {
    const auto stored = groups_->latest().find(m.group);
    if (m.next != group_member::step::work || m.confirmed_ns <= since_ns ||
        stored == groups_->latest().end() || stored->second.number() != m.generation)
      return false;
    ++sizes[m.group];
    owned[m.group] += m.owned;
  }
  return std::ranges::all_of(sizes, [&](const auto& group) {
    return groups_->latest().at(group.first).members_size() == group.second &&
           owned[group.first].size() == k_topic_partitions_max;
  });
}

void world::settle_kafka() {
  if (!groups_) return;
  // After a session without a change, no call of a member that has died is still under way.
  const auto settle = [this](const char* what, std::uint64_t quiet_ns) {
    std::uint64_t changes = 0;
    std::uint64_t since_ns = time_.now_ns();
    return run_until(what, [&] {
      const std::uint64_t now = groups_->counts.generations + groups_->counts.replacements;
      if (std::exchange(changes, now) != now) since_ns = time_.now_ns();
      return groups_are_stable(since_ns + quiet_ns) && converged();
    });
  };
  if (!settle("waits for stable groups", swarm_.session_ms * k_ns_per_ms)) return;

  const std::uint64_t generations = groups_->counts.generations;
  const std::uint64_t first = *leader();
  end(coordinator_seen_by(*machines_[first]).value_or(first), testing::crash_keep::all);
  if (!settle("waits for the next coordinator", 0)) return;
  if (groups_->counts.generations != generations)
    return fail(k_world, "a failover has caused a rebalance");

  for (std::uint64_t id = 0; id < members_.size(); ++id)
    end_member(id, group_member::step::gone);
  run_until("waits for empty groups and the last batches", [this] {
    const auto is_idle = [](const auto& m) {
      return !m->up() || (m->kafka->coordinator.group_count() == 0 && m->kafka->calls.empty() &&
                          m->kafka->writes.empty());
    };
    return std::ranges::all_of(groups_->latest(),
                               [](const auto& group) { return group.second.members().empty(); }) &&
           std::ranges::all_of(producers_, [](const auto& p) { return p.open.empty(); }) &&
           std::ranges::all_of(machines_, is_idle) && calls_.empty() && converged();
  });
}

}  // namespace cairn::sim
