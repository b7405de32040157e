#include "apps/sim/faults/network_faults.hpp"

#include "apps/sim/cluster/raft_checks.hpp"

namespace cairn::sim {

void network_faults::draw(swarm& s, dice& d) {
  s.set(opt::partition_ms, d.sometimes(2, 1500, 8000));
  s.set(opt::isolate_ms, d.sometimes(3, 1500, 8000));
  s.set(opt::clog_ms, d.sometimes(4, 500, 5000));
  s.set(opt::large_loss_ms, d.sometimes(4, 2000, 10'000));
  s.set(opt::coup_percent, d.sometimes(8, 75, 75));
  s.set(opt::relay_percent, s[opt::coup_percent] != 0 ? d.sometimes(2, 50, 100) : 0);
}

void network_faults::start() {
  every(opt::partition_ms, [this] { partition(); });
  every(opt::isolate_ms, [this] { isolate(leader_or_any()); });
  every(opt::clog_ms, [this] { clog(); });
  every(opt::large_loss_ms, [this] { lose_large(); });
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

// Like a wrong MTU on the path: a node's heartbeats and votes arrive, but its entries do not. This
// can last long enough for a leader to step down because it commits nothing.
void network_faults::lose_large() {
  const node& from = leader_or_any();
  const auto lose_from = [this, &from](std::uint64_t bytes) {
    from.note("its packets are lost: from bytes", bytes);
    for (const node& to : cluster_.nodes)
      cluster_.net.lose_large(from.index, to.index, bytes);
  };
  lose_from(100 + random_.below(500));
  cluster_.after(k_ns_per_ms * (500 + random_.below(12'000)), [lose_from] { lose_from(0); });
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
  if (chance(opt::relay_percent)) {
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

}  // namespace cairn::sim
