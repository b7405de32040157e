#include "apps/sim/cluster/upkeep_driver.hpp"

#include "apps/sim/cluster/cluster.hpp"

namespace cairn::sim {

void upkeep_driver::drive_after(std::uint64_t delay_ns) {
  node_.later(delay_ns + 1 + node_.disk_delay_ns(), [this, alarm = ++alarm_] {
    if (alarm_ == alarm) drive();
  });
}

void upkeep_driver::deliver(const packet& p) {
  const status taken = node_.streams->receive(raft::node_id(p.from + 1), p.kind, p.head, p.body);
  if (!taken) return node_.fail(taken.error().detail);
  drive();
}

void upkeep_driver::crash_in_turn(std::uint64_t operations, testing::crash_keep keep) {
  node_.disk.stop_at(node_.disk.operations() + operations);
  crash_ = keep;
}

void upkeep_driver::drive() {
  using kind = actors::stream_event::kind;
  cluster& all = node_.owner;
  actors::stream_store& streams = *node_.streams;
  all.tell(&observer::before_upkeep, node_);
  if (node_.replica->disk_full() && !node_.replica->leads()) streams.make_room(node_.status.leader);
  actors::stream_effects out = streams.work();
  if (crash_ || !out.fenced.empty()) return node_.crash(crash_.value_or(testing::crash_keep::all));
  for (const actors::stream_event& event : out.events) {
    node_.note("streams: event", static_cast<std::uint64_t>(event.what));
    all.counts.add("cluster", "cleanings", event.what == kind::cleaned ? 1 : 0);
    all.counts.add("cluster", "copies", event.what == kind::copied ? 1 : 0);
  }
  node_.store->admission().stream_counts.set(streams.counts());
  if (streams.applied().value() % 4 == 0) node_.fail(streams.audit());
  all.tell(&observer::after_upkeep, node_, out);
  if (out.copied || (out.cleaned_changed && all.counts.of("cluster", "cleanings") % 8 == 0))
    all.tell(&observer::files_changed, node_);
  for (auto& [to, parts] : out.messages)
    all.send(node_, to, std::move(parts));
  if (out.trim) node_.disk_job([this, unused = *out.trim] { node_.driver->trim(unused); });
  if (out.copied) {
    node_.later(node_.disk_delay_ns(), [this, copied = *out.copied] {
      node_.replica->copied(copied);
      node_.driver->drive_soon();
    });
  }
  drive_after(all.time_to(out.due_ns));
}

}  // namespace cairn::sim
