// StreamsActor: writes checkpoints, cleans, and copies streams from other members. A thin adapter
// around actors/streams/stream_store. It waits for the disk, so apps/ gives it a thread.
#pragma once

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/events/raft_peers.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/streams/stream_store.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>

namespace cairn::actors {

struct streams_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< likewise; null: there are no other nodes
  caf::actor node;              ///< NodeActor
  caf::actor log;               ///< LogActor
  std::string cluster_id;
  std::string log_name;
  raft::node_id self;
  std::shared_ptr<admission_control> admission;
  node_events_ptr events;  ///< may be null
};

class streams_actor_state {
public:
  static constexpr const char* name = "cairn.streams";

  streams_actor_state(caf::event_based_actor* self, std::unique_ptr<stream_store> store,
                      streams_actor_config config);
  caf::behavior make_behavior();

private:
  caf::result<repair_result> repair(const await_repair& request);
  void receive(const peer_envelope& envelope);
  void drive();
  void publish_counts();
  void tell_idle(log_index applied, bool log_is_flushed);
  void report(const stream_event& event) const;
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  const std::unique_ptr<stream_store> store_;
  const streams_actor_config config_;
  actor_stats stats_;
  event_source events_;
  raft_peers peers_;
  caf::actor raft_;
  raft::node_id leader_;
  std::map<record_offset, std::vector<caf::typed_response_promise<repair_result>>> waiting_;
  std::size_t waiting_count_ = 0;
  damaged_segments told_;                // to the LogActor
  std::uint64_t alarm_ns_ = UINT64_MAX;  // the earliest; others are ignored
  std::uint64_t drives_ = 0;
  bool flushing_ = false;  // tell_idle() waits for the LogActor
  bool closed_ = false;
};

using streams_actor = caf::stateful_actor<streams_actor_state>;

}  // namespace cairn::actors
