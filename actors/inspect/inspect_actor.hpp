#pragma once
// InspectActor: answers operators' questions about a node (docs/internals/protocol/peer.md). They
// come from consoles and other members over peer links, and from the gateway's ports. A question
// for another member is forwarded once.
//
// It runs on a scheduler thread and never blocks: it asks other actors, and a question stays open
// until the answer arrives or its deadline passes. Appends never involve this actor.
//
// At most k_open_max questions are pending, k_waiting_max of them waiting for events; more are
// refused (overloaded).

#include "actors/cluster/cluster_view.hpp"
#include "actors/cluster/membership_view.hpp"
#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/inspect/inspect_type_ids.hpp"
#include "actors/log/segment_directory.hpp"
#include "actors/messages.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/replica/admission_control.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "storage/base/result.hpp"

#include <atomic>
#include <caf/event_based_actor.hpp>
#include <caf/response_promise.hpp>
#include <caf/stateful_actor.hpp>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

namespace cairn::actors {

/// Delivers an answer (without `id` and `node`) and, for a recording, its bytes. Thread-safe. Only
/// the first call counts; calls after the deadline are ignored.
using inspect_done_fn = std::function<void(v1::InspectAnswer answer, shared_bytes body)>;

/// Answers one kind of question. Called on the InspectActor's thread and must not block; it may
/// answer later from any thread.
using inspect_handler = std::function<void(const v1::InspectRequest&, inspect_done_fn)>;

/// Handlers provided by the process. Empty ones answer unsupported.
struct inspect_hooks {
  /// Adds facts about the process to those known here (node, cluster_id, now_ms, links).
  std::function<void(v1::NodeFacts&)> node_facts;
  /// Called once a second; fills in all but `id` and `time_ms`. Empty: no samples are kept.
  std::function<void(v1::Sample&)> sample;
  inspect_handler metrics;
  inspect_handler trace;
  inspect_handler log_level;
  inspect_handler recorder;
};

struct inspect_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< outlives the actor; null: single node
  std::uint64_t parent = 0;
  std::string node_id;
  std::string cluster_id;  ///< empty: not a member yet
  caf::actor node;         ///< NodeActor; may be null
  caf::actor raft;         ///< RaftActor; null: not a member yet
  caf::actor reader;       ///< lists streams; null like `raft`
  std::string log = "default";
  node_events_ptr events;                 ///< may be null
  std::shared_ptr<cluster_view> cluster;  ///< may be null, like the next three
  std::shared_ptr<membership_view> membership;
  std::shared_ptr<admission_control> admission;
  std::shared_ptr<segment_directory> segments;
  v1::MemberState self;     ///< this node
  v1::LogState log_limits;  ///< settings of the log; the rest is filled in
  inspect_hooks hooks;
  /// Returns why this node has no log yet; used if `raft` is null.
  std::function<std::string()> why_no_log;
};

class inspect_state {
public:
  static constexpr const char* name = "cairn.inspect";
  static constexpr std::size_t k_open_max = 256;
  static constexpr std::size_t k_waiting_max = 128;
  static constexpr std::size_t k_links_max = 256;
  static constexpr std::size_t k_samples_max = 900;

  inspect_state(caf::event_based_actor* self, inspect_actor_config config);
  ~inspect_state();
  inspect_state(const inspect_state&) = delete;
  inspect_state& operator=(const inspect_state&) = delete;
  caf::behavior make_behavior();

private:
  /// Receiver of the answer: a port of this node (`promise`), or a node or console (`node`).
  struct asker {
    caf::response_promise promise;
    std::string node;
    std::uint64_t id = 0;  ///< id given by the asker
  };
  struct open_question {
    asker from;
    v1::InspectRequest what;
    std::uint64_t give_up_ns = 0;
    std::string passed_to;              ///< the node it was forwarded to, or empty
    const char* waits_for = "nothing";  ///< the missing actor, for errors
    bool waits_for_events = false;
  };
  struct link_state {
    bool up = false;
    std::string address;
    unix_ms since_ms = 0;
  };
  using answer = v1::InspectAnswer;

  // Messages of other nodes.
  void receive(const peer_envelope& envelope);
  void receive_answer(const peer_envelope& envelope);
  void refuse(const peer_envelope& envelope, const std::string& why);
  void link_told(const link_changed& change);

  // Handling of questions.
  void take(v1::InspectRequest question, asker from);
  void answer_here(std::uint64_t ticket);
  void pass_on(std::uint64_t ticket);
  void finish(std::uint64_t ticket, answer what, shared_bytes body = {});
  void fail(std::uint64_t ticket, errc code, std::string detail);
  void deliver(const asker& to, answer what, shared_bytes body);
  void send_answer(const asker& to, const answer& what, shared_bytes body);
  void alarm(std::uint64_t generation);
  void arm(std::uint64_t at_ns);

  // Kinds of questions.
  void node_facts(std::uint64_t ticket);
  void actors(std::uint64_t ticket, const v1::AskActors& ask);
  void members(std::uint64_t ticket);
  void raft(std::uint64_t ticket);
  void log_state(std::uint64_t ticket, const v1::AskLog& ask);
  void catch_up(std::uint64_t ticket);
  void streams(std::uint64_t ticket);
  void events(std::uint64_t ticket, open_question& question);
  void wake_events();
  void take_sample();
  void add_samples(const v1::AskEvents& ask, v1::EventList& page) const;
  void hook(std::uint64_t ticket, const inspect_handler& handler, const char* what);
  /// Refuses the question and returns true if this node is not a member or the log is unknown.
  bool needs_log(std::uint64_t ticket);
  /// The priority is high by default, so that a busy actor still answers.
  template <class Report, caf::message_priority Priority = caf::message_priority::high, class Ask,
            class Then>
  void ask_actor(std::uint64_t ticket, const caf::actor& whom, const char* kind, Ask what,
                 Then then);

  [[nodiscard]] std::shared_ptr<const cluster_report> cluster() const;
  [[nodiscard]] std::string why_no_log() const;
  [[nodiscard]] std::string members_line() const;
  [[nodiscard]] std::uint64_t now_ns() const { return config_.env->monotonic_ns(); }
  [[nodiscard]] std::string state_line() const;

  caf::event_based_actor* self_;
  inspect_actor_config config_;
  actor_stats stats_;
  std::map<std::string, link_state> links_;
  std::map<std::uint64_t, open_question> open_;
  std::uint64_t last_ticket_ = 0;
  std::size_t waiting_ = 0;  // questions in open_ that wait for events
  std::uint64_t listener_ = 0;
  std::shared_ptr<std::atomic<bool>> wake_wanted_ = std::make_shared<std::atomic<bool>>(false);
  std::uint64_t alarm_generation_ = 0;
  std::uint64_t alarm_ns_ = 0;       // time of the pending alarm; 0: none
  std::deque<std::string> samples_;  // serialized: a fifth of the memory
  std::uint64_t last_sample_ = 0;
  std::uint64_t sample_due_ns_ = UINT64_MAX;
  std::uint64_t answered_ = 0;
  std::uint64_t passed_on_ = 0;
  std::uint64_t refused_ = 0;     // invalid envelopes
  std::uint64_t overloaded_ = 0;  // questions
  std::uint64_t late_ = 0;        // answers after the deadline
};

using inspect_actor = caf::stateful_actor<inspect_state>;

}  // namespace cairn::actors
