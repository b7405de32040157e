#pragma once
// Starts and stops the actors of a node. The only place that gives actors their own threads.

#include "actors/cluster/cluster_view.hpp"
#include "actors/cluster/join_actor.hpp"
#include "actors/cluster/membership_view.hpp"
#include "actors/events/node_events.hpp"
#include "actors/inspect/inspect_actor.hpp"
#include "actors/log/raft_view.hpp"
#include "actors/log/repair_actor.hpp"
#include "actors/log/segment_directory.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/recorder/flight_recorder.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/replica/log_observer.hpp"
#include "actors/replica/log_store.hpp"
#include "actors/threads/hosted_actor.hpp"
#include "apps/node/recorder_dumps.hpp"
#include "proto/cluster_context.hpp"
#include "storage/files/env.hpp"
#include "storage/log/log_reader.hpp"

#include <atomic>
#include <caf/actor.hpp>
#include <caf/actor_system.hpp>
#include <caf/actor_system_config.hpp>
#include <chrono>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::apps {

/// CAF's settings for a node: two scheduler threads that sleep when idle (the default policy,
/// stealing, polls), no network, no log files.
class actor_settings : public caf::actor_system_config {
public:
  actor_settings();
};

struct recorder_settings {
  std::uint64_t ring_bytes = 0;  ///< size of the flight recorder; 0: none
  std::string dumps;             ///< directory for dumps after a failed check; empty: none
};

/// What a node knows once it is a member.
struct node_membership {
  std::string cluster_id = "c1";
  proto::cluster_member self;  ///< with its number, from 1
  bool fresh = true;           ///< see node_identity::fresh; if false, an empty log is refused
  actors::version_settings versions{};
  bool recovering = false;  ///< see node_identity::recovering
  bool replaces = false;    ///< its recovery is a break
};

struct node_actors_config {
  std::string node_id = "n1";
  std::string version;              ///< of the program; announced to other nodes
  actors::peer_hub* hub = nullptr;  ///< outlives the actors; null: single node
  std::vector<std::string> hints;   ///< addresses for joining, or if no leader is known
  /// Runs the RaftActor and the LogActor; shared with the hub. Null: a pool of their own.
  std::shared_ptr<actors::strand_pool> threads;
  std::chrono::milliseconds heartbeat{100};
  std::chrono::milliseconds election{500};
  actors::log_store_config log;
  actors::log_limits limits;
  std::uint32_t readers = 2;
  std::chrono::milliseconds retention_interval{30'000};
  std::chrono::milliseconds scrub_interval{0};  ///< see repair_config
  /// Pauses open_log() while it waits for other members to repair the log. False: give up. May be
  /// empty.
  std::function<bool(std::chrono::milliseconds)> pause;
  /// Called by open_log() once the hub dials all members, before this node can lead. It may block
  /// for a moment. May be empty.
  std::function<void(std::uint64_t number, const raft::boot_state&)> await_members;
  /// Called once, from any thread, when the node must stop; must not block.
  std::function<void(const std::string& reason)> on_fatal;
  /// Called once, from any thread, when the log is no longer empty; must not block. May be empty.
  std::function<void()> on_member;
  /// See applied_streams::watch_access(). streams() is set by then. May be empty.
  std::function<void()> on_access;
  std::shared_ptr<actors::log_observer> observer;  ///< may be null
  /// For the InspectActor. Set `events`, `self`, `log_limits` and `hooks`; the rest is filled in.
  actors::inspect_actor_config inspect;
  actors::node_events_ptr events;  ///< may be null
  recorder_settings recorder;
  shared_retirement retirement;
  /// False: no actor gets its own thread, for tests with virtual time.
  bool detached = true;
};

/// The running actors and what they share with the gateway. One thread calls the non-const
/// functions; the others are thread-safe.
class node_actors {
public:
  /// Spawns the actors that need no log. `system` and `env` must outlive this.
  node_actors(caf::actor_system& system, storage::env& env, node_actors_config config);
  ~node_actors();
  node_actors(const node_actors&) = delete;
  node_actors& operator=(const node_actors&) = delete;

  /// Starts to join a cluster. `done` is called once, from any thread, and must not block.
  void join(proto::cluster_member self, std::uint32_t version_max,
            std::function<void(const actors::joined&)> done);

  /// Opens the log, after repairing it if needed, creates the Raft group if this is its first node,
  /// and spawns the other actors. Errors as log_store::open; corruption also if the log is empty
  /// but the node is not new.
  [[nodiscard]] status open_log(node_membership member, storage::recovery_report& report);
  /// Until this is true, the only actors are node() and inspect(). Do not use recorder(), reader()
  /// or streams() either.
  [[nodiscard]] bool has_log() const { return has_log_; }
  [[nodiscard]] std::string why_no_log() const { return *why_no_log_->get(); }

  /// Writes pending appends, closes the log and ends all actors. Idempotent. unavailable: not
  /// within `deadline`; otherwise the errors of closing the log.
  status stop(std::chrono::milliseconds deadline);

  [[nodiscard]] caf::actor_system& system() const { return system_; }
  [[nodiscard]] storage::env& env() const { return env_; }
  [[nodiscard]] const actors::membership_view& membership_view() const { return *membership_view_; }
  [[nodiscard]] const node_actors_config& config() const { return config_; }
  [[nodiscard]] const caf::actor& node() const { return node_; }
  /// The RaftActor, which accepts appends.
  [[nodiscard]] const caf::actor& writer() const { return raft_; }
  /// The ClusterActor, which accepts membership changes; null without a hub.
  [[nodiscard]] const caf::actor& cluster() const { return cluster_; }
  /// The MembershipActor; null without a hub.
  [[nodiscard]] const caf::actor& membership() const { return membership_; }
  /// The CoordinatorActor, which serves consumer groups.
  [[nodiscard]] const caf::actor& coordinator() const { return coordinator_; }
  [[nodiscard]] const caf::actor& repair() const { return repair_; }
  [[nodiscard]] const caf::actor& streams_actor() const { return streams_actor_; }
  [[nodiscard]] const caf::actor& log() const { return log_; }
  /// Takes a pack_read.
  [[nodiscard]] const caf::actor& bucket() const { return bucket_; }
  /// One of the ReaderActors. Callers that vary `turn` spread their work.
  [[nodiscard]] const caf::actor& any_reader(std::uint64_t turn = 0) const {
    return readers_[turn % readers_.size()];
  }
  [[nodiscard]] const std::shared_ptr<actors::applied_streams>& streams() const { return streams_; }
  /// The InspectActor, which answers operators.
  [[nodiscard]] const caf::actor& inspect() const { return inspect_; }
  [[nodiscard]] const std::shared_ptr<actors::raft_view>& raft_view() const { return raft_view_; }
  /// Null: recording is off.
  [[nodiscard]] const std::shared_ptr<actors::flight_recorder>& recorder() const {
    return recorder_;
  }
  [[nodiscard]] const std::shared_ptr<actors::cluster_view>& cluster_view() const {
    return cluster_view_;
  }
  [[nodiscard]] const std::shared_ptr<actors::admission_control>& admission() const {
    return admission_;
  }
  [[nodiscard]] const std::shared_ptr<storage::log_reader>& reader() const { return reader_; }
  [[nodiscard]] const std::shared_ptr<actors::segment_directory>& directory() const {
    return directory_;
  }
  [[nodiscard]] actors::log_observer& observer() const { return *config_.observer; }

private:
  /// If it fails, `suspects` names the segments that may be damaged.
  [[nodiscard]] status open_and_spawn(storage::recovery_report& report,
                                      std::vector<log_index>& suspects);
  void dial_members(const raft::configuration& members) const;
  // node_repair.cpp
  /// Ok: something was repaired, so try again. Otherwise `why`, with the reason added.
  [[nodiscard]] status repair_log(const std::vector<log_index>& suspects, const error& why);
  [[nodiscard]] actors::repair_actor_config repair_config(
      storage::log_scrubber scrubber, std::shared_ptr<const storage::log_reader> reader) const;

  [[nodiscard]] status begin_group(actors::log_store& store) const;
  [[nodiscard]] status continue_alone(actors::log_store& store) const;
  void spawn(std::unique_ptr<actors::log_store> store, raft::boot_state boot,
             actors::stream_boot streams);
  template <class Actor, class... Args>
  caf::actor spawn_blocking(const char* kind, const std::string& name, Args... args);
  template <class Actor, class... Args>
  caf::actor spawn_hosted(const char* kind, actors::strand::kind how, Args... args);
  void spawn_raft(const storage::log_publisher& publisher, raft::boot_state boot,
                  std::vector<raft::entry> unapplied);
  [[nodiscard]] caf::actor spawn_reader(const std::string& name);
  void spawn_bucket();
  void spawn_history();
  void spawn_cluster();
  void spawn_membership();
  void spawn_coordinator();
  void spawn_inspect();
  void spawn_tracer();
  void end_join();
  [[nodiscard]] status close(const caf::actor& writer, std::chrono::milliseconds deadline);
  void introduce(const caf::actor& who, const char* kind, const std::string& name);

  caf::actor_system& system_;
  storage::env& env_;
  node_actors_config config_;
  node_membership member_;
  std::atomic<bool> has_log_ = false;
  std::shared_ptr<latest<std::string>> why_no_log_ = std::make_shared<latest<std::string>>();
  std::shared_ptr<actors::admission_control> admission_;
  std::shared_ptr<actors::segment_directory> directory_;
  std::shared_ptr<storage::log_reader> reader_;
  caf::actor node_;
  caf::actor join_;
  caf::actor log_;
  caf::actor raft_;
  caf::actor cluster_;
  caf::actor membership_;
  caf::actor coordinator_;
  caf::actor inspect_;
  caf::actor tracer_;
  std::shared_ptr<actors::flight_recorder> recorder_;
  std::optional<dump_on_failed_check> dumps_;
  std::shared_ptr<actors::raft_view> raft_view_ = std::make_shared<actors::raft_view>();
  std::shared_ptr<actors::cluster_view> cluster_view_ = std::make_shared<actors::cluster_view>();
  std::shared_ptr<actors::membership_view> membership_view_ =
      std::make_shared<actors::membership_view>();
  caf::actor maintenance_;
  caf::actor repair_;
  caf::actor streams_actor_;
  std::shared_ptr<actors::applied_streams> streams_;
  std::vector<caf::actor> readers_;
  caf::actor history_;
  caf::actor bucket_;
  std::vector<caf::actor> bucket_readers_;
  bool stopped_ = false;
  std::list<actors::actor_host> hosts_;  // they wait for their actors, so they end first
};

}  // namespace cairn::apps
