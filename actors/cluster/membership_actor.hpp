#pragma once
// MembershipActor: detects failed members with SWIM. An adapter around swim::core that provides
// messages, time, and the state of links as hints.
//
// Raft's configuration defines the members (raft_changed); gossip only determines their state.
// Nothing here changes the configuration: a failed member is still a member.
//
// Before a planned stop, request caf::leave_atom. The actor tells the linked members, which then
// log no warning for a while, and answers with caf::ok_atom once they all know.
//
// An idle actor wakes up a few times per second and sends one probe.

#include "actors/cluster/expected_absences.hpp"
#include "actors/cluster/membership_view.hpp"
#include "actors/cluster/round_trips.hpp"
#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/messages.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/swim/core.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

namespace cairn::actors {

struct membership_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< outlives the actor
  std::uint64_t parent = 0;
  caf::actor raft;         ///< provides the configuration (raft_changed)
  std::string cluster_id;  ///< messages of other clusters are refused
  swim::member_info self;  ///< announced to others
  std::shared_ptr<membership_view> view;
  swim::config swim;
  node_events_ptr events{};  ///< may be null
  /// Returns why this node is not a member (it was removed), or an empty string. After a removal it
  /// is normal that other nodes do not answer, so no warning is logged. May be empty.
  std::function<std::string()> outside{};
};

class membership_state {
public:
  static constexpr const char* name = "cairn.membership";

  membership_state(caf::event_based_actor* self, membership_actor_config config);
  caf::behavior make_behavior();

private:
  void receive(const peer_envelope& envelope);
  void link(const link_changed& change);
  void raft_told(const raft_changed& told);
  void refuse(const peer_envelope& envelope, const std::string& why);
  void announce_stop();
  void warn_of_overdue();
  [[nodiscard]] log_level level_of_absence(const std::string& node) const;
  void send(const swim::outgoing& m);
  /// Carries out the core's outputs after each input.
  void carry_out();
  void tell(const swim::member_changed& change);
  void tell_event(const link_changed& change);
  void forget_round_trip(const std::string& node);
  void publish();
  void arm();
  [[nodiscard]] std::uint64_t monotonic_ms() { return config_.env->monotonic_ns() / 1'000'000; }
  [[nodiscard]] std::string state_line() const;
  [[nodiscard]] std::string outside() const { return config_.outside ? config_.outside() : ""; }

  class env_random : public swim::random_source {
  public:
    explicit env_random(storage::env& env) : env_(env) {}
    std::uint64_t next() override { return env_.random_u64(); }

  private:
    storage::env& env_;
  };

  caf::event_based_actor* self_;
  membership_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::membership, "membership"};
  env_random random_;
  swim::core core_;
  std::set<std::string> members_;  // from the configuration, excluding this node
  std::set<std::string> linked_;
  std::map<std::string, unix_ms> since_ms_;
  unix_ms started_ms_;
  std::uint64_t published_version_ = 0;
  std::uint64_t alarm_generation_ = 0;
  std::uint64_t alarm_ms_ = 0;  // time of the pending alarm; 0: none
  membership_counters counters_;
  round_trips round_trips_;
  expected_absences absences_;
  bool is_stopping_ = false;
  std::set<std::string> untold_;  // they have not confirmed the notice of this node's stop
  caf::typed_response_promise<caf::ok_atom> all_told_;
};

using membership_actor = caf::stateful_actor<membership_state>;

}  // namespace cairn::actors
