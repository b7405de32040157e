#include "apps/cairnd/other_clusters.hpp"

#include "net/metric_family.hpp"
#include "storage/base/log_line.hpp"

namespace cairn::apps {
namespace {

/// Between probes of an address while this node is alone, lacks that member, or has found
/// something.
constexpr std::chrono::seconds k_short_probe_pause{1};
constexpr std::chrono::seconds k_long_probe_pause{15};
/// Longer than the pause between two dials of a node that is refused.
constexpr std::chrono::seconds k_sighting_life{8};
/// Other nodes choose the addresses in their hellos, and each one is a label.
constexpr std::size_t k_sightings_max = 32;

}  // namespace

other_clusters::other_clusters(prometheus::Registry& registry)
    : gauges_(net::family<prometheus::Gauge>(
          registry, "cairn_peer_other_cluster",
          "1 while another cluster runs at the address of a member or of --join")) {}

void other_clusters::tick(node_peer_hub& hub, const actors::cluster_report& cluster,
                          const std::vector<std::string>& join) {
  std::map<std::string, clock::duration> pauses;
  for (const auto& address : join)
    pauses[address] = cluster.members.size() < 2 ? k_short_probe_pause : k_long_probe_pause;
  for (const auto& member : cluster.members) {
    pauses[member.peer] = k_short_probe_pause;
    if (member.linked) pauses.erase(member.peer);
  }
  const auto now = clock::now();
  const std::lock_guard lock(mutex_);
  std::erase_if(seen_, [&](const auto& one) {
    if (now < one.second.ends) return false;
    gauges_.Remove(one.second.gauge);
    return true;
  });
  std::erase_if(due_, [&](const auto& one) { return one.second <= now; });
  for (const auto& [address, pause] : pauses) {
    if (!due_.try_emplace(address, clock::time_point::max()).second) continue;
    hub.probe(address, [this, at = address, own = cluster.cluster_id, wait = pause](
                           const net::probe_answer& answer) { answered(at, own, answer, wait); });
  }
}

void other_clusters::answered(const std::string& address, const std::string& own_cluster,
                              const net::probe_answer& answer, clock::duration pause) {
  const std::string found = answer.hello ? answer.hello->cluster_id : "";
  // An older program takes the probe for a dial.
  const bool is_other = (!found.empty() && found != own_cluster) ||
                        answer.refusal == net::peer_refusal::wrong_cluster;
  if (is_other) saw(address, found);
  const std::lock_guard lock(mutex_);
  due_[address] = clock::now() + (is_other ? k_short_probe_pause : pause);
}

void other_clusters::saw(const std::string& address, const std::string& cluster_id) {
  const std::lock_guard lock(mutex_);
  if (!seen_.contains(address) && seen_.size() >= k_sightings_max) return;
  sighting& one = seen_[address];
  one.ends = clock::now() + k_sighting_life;
  if (one.gauge != nullptr) return;
  one.gauge = &gauges_.Add({{"address", address}});
  one.gauge->Set(1);
  log_error(log_component::cluster)
      .field("address", address)
      .field("cluster_id", cluster_id)
      .say(
          "another cluster runs at {}, where this node expects its own. They share no records, and "
          "both may take writes. See /usr/share/doc/cairn/runbooks/other_cluster.md.",
          address);
}

}  // namespace cairn::apps
