#pragma once
// RepairActor: finds damage in the log and replaces it with copies from other members. A thin
// adapter around actors/replica/log_repair. It waits for the disk, so apps/ gives it a thread.

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/events/raft_peers.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_repair.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <memory>
#include <set>
#include <vector>

namespace cairn::actors {

struct repair_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< likewise; null: there are no other nodes
  std::uint64_t parent = 0;
  std::string cluster_id;
  std::string log_name;
  raft::node_id self;
  storage::log_scrubber scrubber;
  std::shared_ptr<const storage::log_reader> reader;  ///< for the requests of other members
  repair_config repair;
  std::shared_ptr<admission_control> admission;
  node_events_ptr events;  ///< may be null
  caf::actor streams{};    ///< the StreamsActor; may be null
  caf::actor log{};        ///< the LogActor; may be null
};

/// Starts work once raft_changed has named the members.
class repair_state {
public:
  static constexpr const char* name = "cairn.repair";
  /// More waiting reads are refused as overloaded.
  static constexpr std::size_t k_waiting_max = 16 * 1024;

  repair_state(caf::event_based_actor* self, repair_actor_config config);
  caf::behavior make_behavior();

private:
  void take_members(const raft::configuration& members);
  [[nodiscard]] status receive(const peer_envelope& envelope);
  bool send(raft::node_id to, wire::envelope_parts parts);
  /// Does one step of the work that is due, and sets the alarm for the next.
  void drive();
  void set_alarm();
  void report(const repair_event& event) const;

  caf::event_based_actor* self_;
  const repair_actor_config config_;
  actor_stats stats_;
  event_source events_;
  log_repair repair_;
  raft_peers peers_;
  repair_counts published_;  // the metrics also include repairs made before the log opened
  damaged_segments told_;    // to the LogActor
  std::vector<std::pair<await_repair, caf::typed_response_promise<repair_result>>> waiting_;
  std::set<std::uint64_t> alarms_ns_;  // that have not fired yet
};

using repair_actor = caf::stateful_actor<repair_state>;

}  // namespace cairn::actors
