#pragma once
// Looks for another cluster at the addresses of members and of --join, and reports it in the log
// and in a metric. It stops nothing, because either cluster may be production.

#include "actors/messages.hpp"
#include "apps/peer/peer_hub.hpp"

#include <chrono>
#include <map>
#include <mutex>
#include <prometheus/family.h>
#include <prometheus/gauge.h>
#include <string>
#include <vector>

namespace cairn::apps {

/// Thread-safe. Must outlive the hub; `registry` must outlive this.
class other_clusters {
public:
  explicit other_clusters(prometheus::Registry& registry);

  /// Starts the probes that are due, and ends outdated reports. Call it about once a second.
  void tick(node_peer_hub& hub, const actors::cluster_report& cluster,
            const std::vector<std::string>& join);
  /// A node at `address` belongs to another cluster. `cluster_id` may be empty.
  void saw(const std::string& address, const std::string& cluster_id);

private:
  using clock = std::chrono::steady_clock;
  struct sighting {
    prometheus::Gauge* gauge = nullptr;
    clock::time_point ends;
  };

  void answered(const std::string& address, const std::string& own_cluster,
                const net::probe_answer& answer, clock::duration pause);

  prometheus::Family<prometheus::Gauge>& gauges_;
  std::mutex mutex_;
  std::map<std::string, clock::time_point> due_;  // by address; the maximum while a probe runs
  std::map<std::string, sighting> seen_;          // by address
};

}  // namespace cairn::apps
