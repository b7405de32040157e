#include "apps/sim/workloads/kafka/coordinators.hpp"

#include "actors/replica/promotion.hpp"
#include "apps/sim/faults/disk_faults.hpp"
#include "apps/sim/faults/member_changes.hpp"

namespace cairn::sim {
namespace {

constexpr std::uint64_t k_coordinator_request_ns = 3 * k_ns_per_s;

}  // namespace

void coordinators::draw(swarm& s, dice& d) {
  s.set(opt::topic_ms, d.sometimes(3, 300, 2000));
  s.set(opt::without_kafka, is_on(s) ? d.sometimes(3, 1, s[opt::voters] - 1) : 0);
}

void coordinators::opened(node& n) {
  ports_[n.index] = std::make_unique<kafka_port>([streams = n.store->streams()](const auto& look) {
    streams->with_state([&](const auto& state, const auto&) { look(state.groups()); });
  });
}

void coordinators::stop_faults() {
  // The nodes with a port may have been removed or ruined.
  if (has(opt::member_ms) || has(opt::bit_flip_ms)) without_port_ = 0;
  // A follower refuses writes while its clock and the leader's are not set. It may coordinate.
  for (node& n : cluster_.nodes) {
    if (without_port_ != 0 && n.wall_offset_ms == -k_epoch_ms) n.wall_offset_ms = 0;
    leadership_changed(n);
  }
}

node* coordinators::seen_by(const node& n) const {
  if (!n.up() || n.status.leader == raft::k_nobody) return nullptr;
  node* first = nullptr;
  const raft::node_set standbys = actors::standbys_of(n.status.config);
  for (const raft::node_id id : n.status.config.members()) {
    node& member = cluster_.at(id);
    if (member.index < without_port_ || raft::holds(standbys, id)) continue;
    if (id == n.status.leader) return &member;
    if (first == nullptr || id < first->id) first = &member;
  }
  return first;
}

void coordinators::leadership_changed(node& n) {
  to_coordinator(n, random_.below(options_[opt::mailbox_us] * 1000), [this, &n](kafka_port& port) {
    const node* const chosen = seen_by(n);
    const groups::seat taken = chosen == &n ? groups::seat::self : groups::seat::other;
    port.coordinator.set_seat(chosen != nullptr ? taken : groups::seat::nobody, n.status.term,
                              random_.next());
  });
}

void coordinators::to_coordinator(node& n, std::uint64_t delay_ns,
                                  std::function<void(kafka_port&)> input) {
  n.later(delay_ns, [this, &n, input = std::move(input)] {
    kafka_port& port = *ports_[n.index];
    port.coordinator.advance(cluster_.now_ns() / k_ns_per_ms);
    input(port);
    port.coordinator.check();
    carry_out(n, port.coordinator.take());
  });
}

void coordinators::carry_out(node& n, groups::effects out) {
  kafka_port& port = *ports_[n.index];
  for (const auto& [id, answer] : out.answers) {
    const auto open = port.calls.extract(id);
    if (!open) return n.fail(fmt::format("group call {} was answered twice", id));
    open.mapped()(answer);
  }
  for (const groups::notice& one : out.notices) {
    n.note("group notice: kind, generation, members", static_cast<std::uint64_t>(one.what),
           static_cast<std::uint64_t>(one.generation), one.members);
  }
  const std::uint64_t deadline_ns = cluster_.now_ns() + k_coordinator_request_ns;
  if (out.barrier || !out.stores.empty()) n.driver->drive_soon();
  if (out.barrier) {
    n.port->barrier(k_coordinator, *out.barrier, deadline_ns, [this, &n](const auto& answer) {
      to_coordinator(n, 0, [answer](kafka_port& p) {
        p.coordinator.barrier_ended(answer.id, answer.code == errc::none);
      });
    });
  }
  for (append_item& store : out.stores) {
    store.deadline_ns = deadline_ns;
    n.port->append(k_coordinator, std::move(store), [this, &n](const append_outcome& outcome) {
      to_coordinator(n, 0, [outcome](kafka_port& p) { p.coordinator.store_ended(outcome); });
    });
  }
  const std::uint64_t due_ms = port.coordinator.next_deadline_ms().value_or(UINT64_MAX);
  if (due_ms >= port.alarm_ms) return;
  port.alarm_ms = due_ms;
  to_coordinator(n, cluster_.time_to(due_ms * k_ns_per_ms), [due_ms](kafka_port& p) {
    if (p.alarm_ms == due_ms) p.alarm_ms = UINT64_MAX;
  });
}

void coordinators::call(node& n, const v1::GroupCall& sent, answer_handler done) {
  const auto asked = std::make_shared<const v1::GroupCall>(sent);
  const auto hear = [this, &n, asked, done = std::move(done)](const v1::GroupAnswer& answer) {
    if (asked->has_sync() && answer.error() == v1::GROUP_OK)
      n.fail(checker_.saw_assignment(*asked, answer));
    if (cluster_.has_faults() && random_.one_in(40)) return;  // the connection breaks
    cluster_.after(random_.below(k_ns_per_ms), [done, answer] { done(answer); });
  };
  to_coordinator(n, random_.below(k_ns_per_ms), [asked, hear](kafka_port& port) {
    port.calls[++port.last_id] = hear;
    port.coordinator.call(port.last_id, asked);
  });
}

void coordinators::write(node& n, const proto::command& c, std::uint64_t delay_ns,
                         replica_port::write_done done) {
  n.later(delay_ns,
          [this, &n, item = proto::encode_write({&c, 1}), done = std::move(done)]() mutable {
            item.id = ++ports_[n.index]->last_id;
            item.deadline_ns = cluster_.client_deadline_ns();
            if (const status taken = n.port->submit(k_clients, item, std::move(done)); !taken)
              return n.fail("refuses a Kafka client: " + taken.error().detail);
            n.driver->drive_soon();
          });
}

bool coordinators::is_idle() const {
  return std::ranges::all_of(cluster_.nodes, [this](const node& n) {
    const kafka_port* const port = ports_[n.index].get();
    return !n.up() || (port->coordinator.group_count() == 0 && port->calls.empty() &&
                       !n.port->has_writes_of(k_clients));
  });
}

}  // namespace cairn::sim
