#pragma once
// NodeActor: the root actor. It keeps a list of all actors, asks them for reports, and stops the
// node if an essential actor dies or a log is fenced, unless the node is retired.
//
// Concurrent requests for all actors share their answers, so each actor is asked only once at a
// time.

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/messages.hpp"
#include "actors/type_ids.hpp"
#include "storage/base/retirement.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/response_promise.hpp>
#include <caf/stateful_actor.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <vector>

namespace cairn::actors {

struct node_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  std::string node_id;
  /// Called once, from a scheduler thread, when the node must stop; must not block.
  std::function<void(const std::string& reason)> on_fatal;
  /// Actors that do not answer in time are listed without their state.
  std::chrono::milliseconds list_timeout{1'000};
  node_events_ptr events{};  ///< may be null
  shared_retirement retirement{};
  /// After a write has missed a file: time to find out that the data directory was deleted.
  std::chrono::milliseconds deletion_patience{3'000};
};

class node_state {
public:
  static constexpr const char* name = "cairn.node";

  node_state(caf::event_based_actor* self, node_actor_config config);
  caf::behavior make_behavior();

private:
  struct known_actor {
    caf::actor who;
    actor_started facts;
  };
  /// A list of reports being collected for one or more callers.
  struct pending_list {
    std::vector<caf::response_promise> promises;
    // For all actors asked; filled in as answers arrive.
    std::map<std::uint64_t, actor_report> reports;
    std::size_t missing = 0;
    bool with_events = false;
  };

  caf::result<actor_list> list(const list_actors& request);
  void ask(std::uint64_t gathering_id, std::uint64_t actor_id, const known_actor& actor);
  void received(std::uint64_t gathering_id);
  void finish(std::uint64_t gathering_id);
  void started(const actor_started& facts);
  void down(const caf::down_msg& message);
  void fenced(const log_fenced& told);
  void fatal(const std::string& reason);
  [[nodiscard]] actor_report own_report();
  void add_events(actor_report& report) const;

  caf::event_based_actor* self_;
  node_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::node, source_name("node", config_.node_id)};
  std::map<std::uint64_t, known_actor> actors_;
  std::map<std::uint64_t, pending_list> gatherings_;
  std::uint64_t next_gathering_ = 1;
  std::uint64_t full_gathering_ = 0;  // the pending request for all actors; 0: none
  bool ending_ = false;
};

using node_actor = caf::stateful_actor<node_state>;

}  // namespace cairn::actors
