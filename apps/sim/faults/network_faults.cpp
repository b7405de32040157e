#include "apps/sim/faults/network_faults.hpp"

#include "apps/sim/cluster/raft_checks.hpp"

namespace cairn::sim {

void network_faults::start() {
  every(opt::partition_ms, [this] { partition(); });
  every(opt::isolate_ms, [this] { isolate(leader_or_any()); });
  every(opt::clog_ms, [this] { clog(); });
}

void network_faults::partition() {
  const std::uint64_t count = cluster_.nodes.size();
  std::vector<std::uint64_t> sides(count);
  for (std::uint64_t& side : sides)
    side = random_.below(2);
  const bool one_way = random_.one_in(3);
  cluster_.note("partition: one way", one_way);
  if (random_.one_in(6)) {  // a ring: each node reaches only its neighbours
    cluster_.net.heal(false);
    for (std::uint64_t i = 0; i < count; ++i) {
      for (std::uint64_t distance = 2; distance + 1 < count; ++distance)
        cluster_.net.cut(i, (i + distance) % count);
    }
  } else {
    cluster_.net.partition(sides, one_way);
  }
  heal_later();
}

void network_faults::isolate(const node& n) {
  const std::uint64_t direction = random_.below(4);
  n.note("is cut off: direction", direction);
  for (const node& other : cluster_.nodes) {
    if (direction != 1) cluster_.net.cut(n.index, other.index);
    if (direction != 0) cluster_.net.cut(other.index, n.index);
  }
  heal_later();
}

void network_faults::clog() {
  const std::uint64_t from = random_.below(cluster_.nodes.size());
  const std::uint64_t to = random_.below(cluster_.nodes.size());
  cluster_.note("clog: from, to", from + 1, to + 1);
  cluster_.net.clog(from, to, cluster_.now_ns() + k_ns_per_ms * (100 + random_.below(3000)));
}

void network_faults::heal_later() {
  cluster_.links_changed();
  cluster_.heal_after(k_ns_per_ms * (300 + random_.below(5000)));
}

void network_faults::stepped(node& n, const raft::core_status& before) {
  if (!cluster_.has_faults() || !n.leads()) return;
  if (is_elected(before, n.status)) depose(n);
  if (n.status.commit > before.commit && relays_[n.id] == n.status.term) relay(n);
}

// If a new leader is cut off at once, its entries stay on its own disk. If that happens later, some
// of them reach other nodes.
void network_faults::depose(const node& leader) {
  if (has(opt::relay_percent) && chance(opt::relay_percent)) {
    if (random_.coin()) return relay(leader);
    relays_[leader.id] = leader.status.term;
  }
  if (!chance(opt::coup_percent)) return;
  if (random_.coin()) return isolate(leader);
  cluster_.after(random_.below(4000 * options_[opt::delay_jitter_us] + 1), [this, &leader] {
    if (cluster_.has_faults() && cluster_.ok()) isolate(leader);
  });
}

// All other links return, and the previous leader with its uncommitted entries.
void network_faults::relay(const node& leader) {
  leader.note("is cut off, others are back");
  relays_.erase(leader.id);
  cluster_.net.heal(false);
  cluster_.cut_off(leader);
  heal_later();
}

void large_packet_loss::start() {
  every(opt::large_loss_ms, [this] {
    const node& from = leader_or_any();
    const std::uint64_t bytes = 100 + random_.below(500);
    from.note("its large packets are lost: from bytes", bytes);
    lose_from(from, bytes);
    cluster_.after(k_ns_per_ms * (500 + random_.below(12'000)), [this, &from] {
      from.note("its large packets arrive");
      lose_from(from, 0);
    });
  });
}

void large_packet_loss::lose_from(const node& n, std::uint64_t bytes) {
  for (const node& to : cluster_.nodes)
    cluster_.net.lose_large(n.index, to.index, bytes);
}

}  // namespace cairn::sim
