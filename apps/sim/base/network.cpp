#include "apps/sim/base/network.hpp"

#include <algorithm>

namespace cairn::sim {

network::network(scheduler& time, std::uint64_t seed, std::uint64_t machine_count,
                 const network_config& config, receiver deliver)
    : time_(time),
      random_(seed),
      machine_count_(machine_count),
      config_(config),
      deliver_(std::move(deliver)),
      links_(machine_count * machine_count) {
  for (directed_link& l : links_) {
    if (random_.one_in(8)) l.slowness = 1 + random_.below(8);
  }
}

void network::send(packet p) {
  directed_link& l = link(p.from, p.to);
  if (l.cut || random_.below(100) < config_.loss_percent) return;
  const std::uint64_t bytes = p.head.size() + p.body.size();
  if (l.lost_from_bytes != 0 && bytes >= l.lost_from_bytes) return;
  std::uint64_t delay_ns =
      l.distance_ns +
      l.slowness * (config_.delay_min_ns + random_.below(config_.delay_jitter_ns + 1));
  if (config_.bytes_per_s != 0 && p.lane == actors::peer_lane::bulk) {
    l.busy_until_ns =
        std::max(l.busy_until_ns, time_.now_ns()) + bytes * k_ns_per_s / config_.bytes_per_s;
    l.last_arrival_ns = std::max(l.last_arrival_ns + 1, l.busy_until_ns + delay_ns);
    delay_ns = l.last_arrival_ns - time_.now_ns();
  }
  const std::uint64_t clog_ns =
      l.clogged_until_ns > time_.now_ns() ? l.clogged_until_ns - time_.now_ns() : 0;
  // Raft tolerates duplicates. Forwarded appends and their outcomes rely on a connection, which may
  // break but never duplicates messages.
  const bool repeatable = p.kind == actors::peer_kind::raft;
  if (repeatable && random_.below(100) < config_.duplicate_percent) {
    deliver_after(clog_ns + delay_ns + random_.below(config_.duplicate_delay_ns), p);
  }
  std::uint64_t arrival_ns = time_.now_ns() + clog_ns + delay_ns;
  // Forwarded appends also rely on its order.
  if (p.kind == actors::peer_kind::append)
    arrival_ns = l.last_forward_ns = std::max(l.last_forward_ns + 1, arrival_ns);
  deliver_after(arrival_ns - time_.now_ns(), p);
}

// A partition breaks connections, so it also drops messages in flight.
void network::deliver_after(std::uint64_t delay_ns, const packet& p) {
  time_.after(delay_ns, [this, p] {
    if (!link(p.from, p.to).cut) deliver_(p);
  });
}

void network::partition(const std::vector<std::uint64_t>& sides, bool one_way) {
  for (std::uint64_t from = 0; from < machine_count_; ++from) {
    for (std::uint64_t to = 0; to < machine_count_; ++to) {
      const bool passes = sides[from] == sides[to] || (one_way && sides[from] == 0);
      link(from, to).cut = !passes;
    }
  }
}

void network::heal(bool calm) {
  for (directed_link& l : links_) {
    l.cut = false;
    l.clogged_until_ns = 0;
    if (calm) l.lost_from_bytes = 0;
    if (calm) l.slowness = 1;
    if (calm) l.distance_ns = 0;
  }
  if (!calm) return;
  config_.loss_percent = 0;
  config_.duplicate_percent = 0;
  config_.delay_min_ns = std::min<std::uint64_t>(config_.delay_min_ns, k_ns_per_ms);
  config_.delay_jitter_ns = std::min<std::uint64_t>(config_.delay_jitter_ns, 5 * k_ns_per_ms);
}

}  // namespace cairn::sim
