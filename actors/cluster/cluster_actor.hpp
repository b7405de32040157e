#pragma once
// ClusterActor: manages membership.
//
// - Keeps the hub's links in sync with the configuration.
// - Announces this node's addresses to the leader after a start. Repeats this if there is no leader
//   for long, to find out whether the node was removed.
// - On the leader, carries out requested changes one at a time, and promotes learners that have
//   caught up, except standbys. Other nodes forward requests to the leader.
// - On the leader, raises the cluster version once all members are linked and allow it.
//
// It never removes a member by itself, however long the member is silent.

#include "actors/cluster/cluster_view.hpp"
#include "actors/cluster/peer_requests.hpp"
#include "actors/cluster/roster.hpp"
#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/messages.hpp"
#include "actors/type_ids.hpp"
#include "storage/base/retirement.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/response_promise.hpp>
#include <caf/stateful_actor.hpp>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace cairn::actors {

struct cluster_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< outlives the actor
  std::uint64_t parent = 0;
  caf::actor raft;
  std::string cluster_id;
  std::string log;                 ///< name of the log
  proto::cluster_member self;      ///< with its number and current addresses
  std::vector<std::string> hints;  ///< addresses to try if there is no leader for long
  std::shared_ptr<cluster_view> view;
  /// Called once, when the leader knows this node and its log is not empty; must not block. May be
  /// empty.
  std::function<void()> on_member;
  node_events_ptr events{};  ///< may be null
  version_settings versions{};
  /// See applied_streams::is_whole(). Must not block.
  std::function<bool(raft::node_id)> is_whole = [](raft::node_id) { return true; };
  shared_retirement retirement{};  ///< begins when this node learns of its removal
  std::chrono::milliseconds tick{200};
  std::chrono::milliseconds answer_timeout{2'000};
  /// After this long without a leader, ask the other members.
  std::chrono::milliseconds leaderless{3'000};
};

class cluster_state {
public:
  static constexpr const char* name = "cairn.cluster";

  cluster_state(caf::event_based_actor* self, cluster_actor_config config);
  caf::behavior make_behavior();

private:
  struct promotion_request {
    raft::node_id number;
  };
  struct upgrade_request {};
  /// The leader starts these operations itself, so they are never forwarded.
  template <class Request>
  static constexpr bool k_leaders_own =
      std::is_same_v<Request, promotion_request> || std::is_same_v<Request, upgrade_request>;
  /// An operation that only the leader can carry out.
  struct operation {
    std::variant<proto::announce_request, proto::remove_request, proto::transfer_request,
                 promotion_request, upgrade_request>
        what;
    bool forwarded = false;  // by another member: refused immediately if we are not the leader
    std::uint64_t deadline_ns = 0;
    bool maybe_done = false;    // an earlier attempt may have succeeded
    std::string last_reason{};  // why it is not done yet
    // Empty: already answered, or not requested.
    std::function<void(const proto::cluster_answer&)> answer{};
  };
  /// A client's request to add the node that waits at an address.
  struct invitation {
    std::string node;
    std::string peer;
    std::uint64_t deadline_ns = 0;
    bool invited = false;
    std::string last_reason;
    caf::response_promise promise;
  };

  // cluster_actor.cpp
  void keep_ticking();
  /// True if ticks have nothing to do until another message arrives.
  [[nodiscard]] bool settled() const;
  void tick();
  void raft_told(const raft_changed& told);
  void warn_of_ignored_flag();
  void update_links();
  void use_hints(bool use);
  void link(const link_changed& change);
  void announce();
  void announced(const proto::cluster_answer& answer);
  void tell_member();
  void set_removed(const std::string& why);
  void asked(const peer_envelope& envelope);
  void take(const std::string& sender, const proto::cluster_request& request);
  caf::result<cluster_change_done> change(const change_cluster& wish);
  void add(const change_cluster& wish, caf::response_promise promise);
  void tick_invitations();
  void stop_dialling(const std::string& address);
  void publish();
  [[nodiscard]] cluster_report report() const;
  [[nodiscard]] std::string name_of(raft::node_id number) const;
  [[nodiscard]] std::string leader_name() const { return name_of(leadership_.leader); }
  [[nodiscard]] bool leads() const { return leadership_.as == raft::role::leader; }
  [[nodiscard]] std::uint64_t now_ns() const { return config_.env->monotonic_ns(); }

  // cluster_changes.cpp: operations
  void submit(operation op);
  void answer_as_removed();
  void run_waiting();
  void forward(operation op);
  void execute();
  void execute_on(const raft_report& group);
  void admit_node(const raft_report& group, const proto::announce_request& ask);
  void remove_node(const raft_report& group, const proto::remove_request& ask);
  void move_leadership(const raft_report& group, const proto::transfer_request& ask);
  void promote(const raft_report& group, const promotion_request& ask);
  void propose(roster_change change, std::function<void()> done);
  void hand_over(const raft_report& group, raft::node_id target, std::function<void()> done);
  void failed(errc code, const std::string& detail);
  void retry_later(const std::string& reason);
  void complete(proto::cluster_answer answer);
  void complete_ok(std::uint64_t number = 0);
  void promote_learners();
  [[nodiscard]] bool awaits_promotion() const;
  void sweep_operations();
  [[nodiscard]] static proto::cluster_answer refusal(errc code, std::string detail, bool final);
  [[nodiscard]] static raft::node_id best_successor(const raft_report& group);

  // cluster_upgrade.cpp: the cluster version
  void tick_version();
  void raise_version(const raft_report& group);
  void follow_version(const raft_report& group);
  /// True if the configuration has other Kafka addresses or flags for this node, and the leader
  /// would keep the right ones.
  [[nodiscard]] bool announcement_lost() const;
  /// 0: not linked.
  [[nodiscard]] std::uint32_t version_max_of(const proto::cluster_member& member) const;
  /// The version that these members can rise to now; 0: none.
  [[nodiscard]] std::uint32_t common_version(
      const std::vector<proto::cluster_member>& members) const;

  caf::event_based_actor* self_;
  cluster_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::cluster, "cluster"};
  peer_requests requests_;
  bool ticking_ = false;  // a cluster_tick is on its way

  // Latest state from the RaftActor.
  raft::leadership leadership_;
  std::shared_ptr<const raft::configuration> members_;
  proto::cluster_context context_;                  // of members_; empty before the first entry
  std::uint64_t leaderless_since_ns_ = 0;           // 0: there is a leader
  std::uint32_t version_ = config_.versions.known;  // committed; never falls

  std::map<std::string, std::string> connected_;  // node -> address that the hub was given
  std::map<std::string, std::uint32_t> linked_;   // node -> highest cluster version that it allows
  bool hints_used_ = false;

  bool announced_ = false;
  bool told_member_ = false;
  bool warned_of_flag_ = false;
  bool announcing_ = false;
  std::uint64_t next_announce_ns_ = 0;
  std::string last_asked_;  // while there is no leader
  std::string removed_;     // the reason; empty: this node is a member

  std::list<operation> waiting_;      // waiting for a leader or for their turn
  std::optional<operation> running_;  // on this node as the leader
  bool retry_ = false;                // retry running_ with the next tick
  std::list<invitation> invitations_;
};

using cluster_actor = caf::stateful_actor<cluster_state>;

}  // namespace cairn::actors
