#include "net/explain/actor_types.hpp"

#include <algorithm>
#include <array>

namespace cairn::console {

actor_type actor_type_of(std::string_view kind) {
  static constexpr auto k_types = std::to_array<actor_type>({
      {"node", "NodeActor", "monitors all actors, and stops the node if a vital one ends"},
      {"raft", "RaftActor", "elects the leader, replicates the log, and applies it"},
      {"log", "LogActor", "writes and syncs the log, and supervises the SegmentActors"},
      {"segment", "SegmentActor", "owns one segment, and queues its reads from the disk"},
      {"membership", "MembershipActor", "finds out which nodes are alive"},
      {"cluster", "ClusterActor", "adds and removes members"},
      {"join", "JoinActor", "joins a cluster, and then ends"},
      {"reader", "ReaderActor", "does the reads that wait for the disk or the bucket"},
      {"streams", "StreamsActor", "writes checkpoints; cleans, compacts and erases"},
      {"history", "HistoryActor", "moves old records to the bucket"},
      {"bucket", "BucketActor", "hands reads from the bucket to its ReaderActors"},
      {"repair", "RepairActor", "checks the log, and fetches copies of damaged parts"},
      {"maintenance", "MaintenanceActor", "prepares and seals files for the LogActor"},
      {"coordinator", "CoordinatorActor", "coordinates Kafka's consumer groups"},
      {"inspect", "InspectActor", "answers the consoles"},
      {"trace", "TraceActor", "measures single appends"},
      {"gateway", "GatewayPort", "connects one thread's clients to the actors"},
  });
  const auto* const found = std::ranges::find(k_types, kind, &actor_type::kind);
  return found == k_types.end() ? actor_type{kind, kind, {}} : *found;
}

std::string short_actor_name(std::string name) {
  const std::size_t start = name.rfind('/') + 1;
  while (start > 0 && start + 1 < name.size() && name[start] == '0' && name[start + 1] != '.')
    name.erase(start, 1);
  return name;
}

}  // namespace cairn::console
