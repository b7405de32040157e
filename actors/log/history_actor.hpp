// HistoryActor: moves old records to the bucket. A thin adapter around
// actors/history/history_keeper. It waits for the network, so apps/ gives it a thread.
#pragma once

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/history/history_keeper.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>

namespace cairn::actors {

struct history_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::uint64_t parent = 0;
  caf::actor raft;     ///< RaftActor
  caf::actor streams;  ///< StreamsActor
  std::string log_name;
  raft::node_id self;
  std::shared_ptr<admission_control> admission;
  node_events_ptr events;  ///< may be null
};

class history_state {
public:
  static constexpr const char* name = "cairn.history";

  history_state(caf::event_based_actor* self, std::unique_ptr<history_keeper> keeper,
                history_actor_config config);
  caf::behavior make_behavior();

private:
  void drive();
  void submit(append_item command);

  caf::event_based_actor* self_;
  const std::unique_ptr<history_keeper> keeper_;
  const history_actor_config config_;
  actor_stats stats_;
  event_source events_;
  bool leads_ = false;
  std::string trouble_;
  std::uint64_t alarm_ns_ = UINT64_MAX;  // the earliest; others are ignored
};

using history_actor = caf::stateful_actor<history_state>;

}  // namespace cairn::actors
