#pragma once
// JoinActor: joins a cluster. It keeps asking the given addresses in turn until the leader accepts
// the node or refuses it permanently. A member may also invite it.

#include "actors/cluster/peer_requests.hpp"
#include "actors/events/actor_stats.hpp"
#include "actors/messages.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace cairn::actors {

/// Result of joining.
struct joined {
  errc code = errc::none;  ///< any other code: refused permanently
  std::string detail;      ///< the reason, and what the operator can do
  std::string cluster_id;
  std::uint64_t number = 0;
  std::uint32_t version = proto::k_cluster_version_first;  ///< of the cluster
};

struct join_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< outlives the actor
  std::uint64_t parent = 0;
  proto::cluster_member self;                                  ///< number 0
  std::vector<std::string> addresses;                          ///< of members; may be empty
  std::uint32_t version_max = proto::k_cluster_version_first;  ///< highest allowed cluster version
  /// Called once, on a scheduler thread; must not block.
  std::function<void(const joined&)> on_done;
  /// Called with a sentence about the current step whenever it changes.
  std::function<void(const std::string&)> on_progress;
  std::chrono::milliseconds tick{100};
  /// Short, because a node that is starting drops early requests.
  std::chrono::milliseconds answer_timeout{1'500};
  /// Pause between two rounds through all linked nodes.
  std::chrono::milliseconds pause{1'000};
};

class join_state {
public:
  static constexpr const char* name = "cairn.join";

  join_state(caf::event_based_actor* self, join_actor_config config);
  caf::behavior make_behavior();

private:
  void tick();
  void announce(const std::string& node);
  void answered(const std::string& node, const proto::cluster_answer& answer);
  void asked(const peer_envelope& envelope);
  void progress(const std::string& what);
  void finish(const joined& outcome);
  [[nodiscard]] std::uint64_t now_ns() const { return config_.env->monotonic_ns(); }

  caf::event_based_actor* self_;
  join_actor_config config_;
  actor_stats stats_;
  peer_requests requests_;
  std::map<std::string, std::uint32_t> linked_;  // node -> highest cluster version that it allows
  std::deque<std::string> to_ask_;               // in this round
  bool asking_ = false;
  std::uint64_t next_round_ns_ = 0;
  std::string progress_;
  bool done_ = false;
};

using join_actor = caf::stateful_actor<join_state>;

}  // namespace cairn::actors
