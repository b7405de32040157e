#include "apps/sim/cluster/keeper_driver.hpp"

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {

keeper_driver::keeper_driver(node& of)
    : node_(of),
      keeper_(of.disk, actors::keeper_config(of.store->config(), "c"), of.store->streams(),
              of.store->reader()) {
  drive_after(0);
}

void keeper_driver::drive_after(std::uint64_t delay_ns) {
  const std::uint64_t slack_ms = node_.owner.has_faults() || delay_ns != 0 ? 50 : 2;
  node_.later(delay_ns + 1 + node_.owner.random.below(slack_ms * k_ns_per_ms),
              [this, alarm = ++alarm_] {
                if (alarm_ == alarm && !node_.owner.keepers_rest) drive();
              });
}

// The keeper has a thread of its own, so it learns late that its node no longer leads.
void keeper_driver::drive() {
  cluster& all = node_.owner;
  node_.fail(all.bucket->watch(*node_.store->streams(), all.records));
  if (!all.ok()) return;
  all.tell(&observer::before_keeper, node_);
  keeper_.set_voters(node_.id, node_.replica->members().voters);
  keeper_.set_standbys(node_.replica->members());
  if (!all.has_faults() || !all.random.one_in(4)) keeper_.set_leading(node_.replica->leads());
  actors::history_effects out = keeper_.work();
  all.tell(&observer::after_keeper, node_);
  if (node_.replica->leads() || out.command) node_.fail(all.bucket->check(all.records));
  node_.store->admission().uploads.set(out.status);
  if (!out.events.empty()) node_.note("has uploaded a pack");
  if (out.damaged) static_cast<void>(node_.streams->repair(*out.damaged));
  if (out.command) send(*std::move(out.command));
  drive_after(all.time_to(out.due_ns));
}

// A command may arrive much later than the keeper's requests to the bucket.
void keeper_driver::send(append_item command) {
  cluster& all = node_.owner;
  is_waiting_ = true;
  const std::uint64_t delay_ms = all.has_faults() && all.random.one_in(10) ? 2000 : 1;
  node_.later(all.random.below(delay_ms * k_ns_per_ms), [this, command = std::move(command)] {
    node_.port->append(replica_port::k_keeper, command, [this](const append_outcome& outcome) {
      keeper_.command_ended(outcome.code);
      is_waiting_ = false;
      drive_after(0);
    });
    node_.driver->drive_soon();
  });
}

}  // namespace cairn::sim
