#pragma once
// CoordinatorActor: a thin adapter around groups::coordinator. It learns the leader and the members
// from the RaftActor, and appends through the same queue as a gateway's port. It has a timer only
// while the core has a deadline.

#include "actors/coordinator/coordinator_messages.hpp"
#include "actors/events/actor_stats.hpp"
#include "actors/groups/coordinator.hpp"
#include "actors/replica/admission_control.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <set>
#include <unordered_map>

namespace cairn::actors {

struct coordinator_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::uint64_t parent = 0;
  std::uint64_t number = 0;  ///< of this member
  caf::actor raft;
  std::shared_ptr<admission_control> admission;
  std::shared_ptr<const applied_streams> streams;
  groups::limits limits{};
};

class coordinator_state {
public:
  static constexpr const char* name = "cairn.coordinator";

  coordinator_state(caf::event_based_actor* self, coordinator_actor_config config);
  caf::behavior make_behavior();

private:
  /// Gives the core the time, runs `input`, and carries out the effects.
  template <class Input>
  void step(Input input);
  /// Refuses a large answer while the ports have not yet taken too many earlier ones.
  group_reply reply_with(v1::GroupAnswer answer, subject_id who);
  void raft_told(const raft_changed& told);
  /// False: the queue has refused it, and the core has been told.
  bool submit(append_item store);
  void ask_barrier(std::uint64_t id);
  void set_alarm(std::uint64_t now_ms);

  caf::event_based_actor* self_;
  coordinator_actor_config config_;
  actor_stats stats_;
  groups::coordinator core_;
  groups::call_id last_call_ = 0;
  std::unordered_map<groups::call_id,
                     std::pair<caf::typed_response_promise<group_reply>, subject_id>>
      calls_;
  struct large_answer {
    std::weak_ptr<const v1::GroupAnswer> what;
    std::size_t bytes = 0;
    subject_id who = k_no_subject;
  };
  std::vector<large_answer> large_answers_;
  std::set<std::uint64_t> alarms_ms_;  // on their way; they cannot be cancelled
};

using coordinator_actor = caf::stateful_actor<coordinator_state>;

}  // namespace cairn::actors
