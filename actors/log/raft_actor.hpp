#pragma once
// RaftActor: a thin adapter around actors/replica/replica. It decodes messages, passes them in and
// executes the effects. apps/ gives it its own strand. It never waits for a sync: the LogActor
// writes the log. Only the published index goes to the page cache from here (log_publisher).
//
// An input queues one `flush_group` at the end of the mailbox. So appends that arrive during a
// write form one group, and one batch of effects answers many messages. Ticks have priority, so
// that a burst of work does not look like a silent leader.

#include "actors/events/actor_stats.hpp"
#include "actors/events/node_events.hpp"
#include "actors/events/raft_chronicle.hpp"
#include "actors/events/raft_peers.hpp"
#include "actors/log/raft_view.hpp"
#include "actors/messages.hpp"
#include "actors/peer/peer_hub.hpp"
#include "actors/replica/admission_control.hpp"
#include "actors/replica/entry_times.hpp"
#include "actors/replica/log_observer.hpp"
#include "actors/replica/recent_syncs.hpp"
#include "actors/replica/replica.hpp"
#include "actors/threads/hosted_actor.hpp"
#include "actors/type_ids.hpp"

#include <caf/event_based_actor.hpp>
#include <caf/stateful_actor.hpp>
#include <caf/typed_response_promise.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace cairn::actors {

struct raft_actor_config {
  storage::env* env = nullptr;  ///< outlives the actor
  peer_hub* hub = nullptr;      ///< likewise; null: there are no other nodes
  std::uint64_t parent = 0;
  caf::actor node;     ///< NodeActor
  caf::actor log;      ///< LogActor; this actor exits with it
  caf::actor repair;   ///< RepairActor; may be null
  caf::actor streams;  ///< StreamsActor; may be null
  std::string log_name = "default";
  std::string cluster_id;  ///< envelopes of another cluster are dropped
  replica_config replica;
  raft::boot_state boot;
  std::vector<raft::entry> unapplied;  ///< see stream_boot
  std::shared_ptr<raft::random_source> random;
  std::shared_ptr<admission_control> admission;
  std::shared_ptr<log_observer> observer;
  std::shared_ptr<raft_view> view;
  /// The latest round trips to other nodes, by node id. May be null.
  std::function<std::map<std::string, std::uint64_t>()> round_trips_us;
  std::string node_id;     ///< this node's
  node_events_ptr events;  ///< may be null
  /// Publishes the log up to an entry and returns the next offset (storage's log_publisher).
  std::function<result<record_offset>(log_index last)> publish;
  /// How long close_log waits for appends that are in flight.
  std::chrono::milliseconds drain{2'000};
};

class raft_state {
public:
  static constexpr const char* name = "cairn.raft";

  raft_state(hosted_actor* self, raft_actor_config config);
  caf::behavior make_behavior();

private:
  // raft_actor.cpp
  [[nodiscard]] caf::message_handler client_handlers();
  [[nodiscard]] caf::message_handler storage_handlers();
  [[nodiscard]] caf::message_handler group_handlers();
  void follow_retirement();
  [[nodiscard]] bool has_last_copy() const;
  void entered();
  void queue_flush();
  [[nodiscard]] bool is_idle_leader();
  void publish_report();
  void tick();
  void schedule_tick();
  void flush();
  void share_time();
  void carry_out(replica_effects& out);
  bool publish(const replica_effects& out);
  void answer_clients(replica_effects& out);
  void answer_requests(const replica_effects& out);
  void take_changes(const replica_effects& out);
  void report_fence();
  [[nodiscard]] client_token token_of(const caf::actor& port);
  void down(const caf::down_msg& message);
  caf::result<log_closed> close();
  void finish_close();
  caf::result<request_answer> change(const change_members& wanted);
  caf::result<request_answer> transfer(const request_transfer& wanted);
  [[nodiscard]] raft_changed changed() const;

  // raft_actor_report.cpp
  [[nodiscard]] raft_report report() const;
  void show(const raft_report& report, v1::RaftState& out) const;
  void tell_slow_link(const slow_link& slow);
  void tell_clocks();
  void tell_slow_disk(const slow_disk& slow);
  [[nodiscard]] std::string why_refused() const;
  [[nodiscard]] std::string state_line() const;

  // raft_actor_times.cpp
  [[nodiscard]] caf::message_handler times_handlers();
  void time_taken(const replica_effects& out, std::uint64_t now_ns);
  void time_sent(const std::vector<raft::message>& messages);
  void time_written(const persisted& done);
  void time_acknowledged(const raft::message& m);
  void time_answered(const replica_effects& out);
  void time_group();
  [[nodiscard]] entry_timeline timeline(const ask_timeline& question) const;

  // raft_actor_peers.cpp
  [[nodiscard]] caf::message_handler peer_handlers();
  void receive(const peer_envelope& envelope);
  void receive_raft(const peer_envelope& envelope);
  void receive_appends(const peer_envelope& envelope);
  void receive_outcomes(const peer_envelope& envelope);
  void refuse(const peer_envelope& envelope, const std::string& why);
  void tell_message(std::string_view what, const raft::message& m) const;
  void load_failed(const loaded& read);
  void send_to_peers(replica_effects& out);
  void send_messages(std::vector<raft::message>& messages);
  void send_appends(const std::vector<outgoing_appends>& batches);
  void send_outcomes(const std::vector<outgoing_outcomes>& batches);
  bool send(raft::node_id to, wire::envelope_parts parts);
  void link(const link_changed& change);
  void watch_flow();
  void survey_peers();
  void take_notices(const std::vector<raft::notice>& notices);
  void stop_serving(const raft::notice& why);

  hosted_actor* self_;
  raft_actor_config config_;
  actor_stats stats_;
  event_source events_{config_.events, log_component::raft, source_name("raft", config_.log_name)};
  replica replica_;
  raft_peers peers_;
  raft_chronicle chronicle_;
  entry_times times_;
  log_index writing_first_;  // of the write in flight; first > last: no entries
  log_index writing_last_;
  log_index writing_segment_;              // of the last write
  std::uint64_t now_ns_ = 0;               // the time last given to the replica
  std::optional<unix_ms> time_shared_ms_;  // wall time of share_time(), since the last tick
  bool flush_queued_ = false;
  std::uint64_t flush_asked_ns_ = 0;
  std::uint32_t flow_ticks_ = 0;                          // since watch_flow() last ran
  std::map<raft::node_id, std::uint64_t> arrived_bytes_;  // at that time
  std::uint64_t survey_due_ns_ = 0;
  std::map<raft::node_id, std::uint64_t> round_trips_us_;          // at the last survey
  std::map<raft::node_id, std::array<std::uint64_t, 3>> lags_ms_;  // at the last three
  recent_syncs syncs_;
  std::uint64_t writing_bytes_ = 0;
  std::uint32_t report_due_ticks_ = 0;
  bool awaiting_repair_ = false;
  bool fence_reported_ = false;
  bool retired_ = false;  // the replica has been told
  caf::actor_clock::time_point next_tick_;
  std::uint32_t ticks_due_ = 1;  // at that time
  log_index ticked_index_;       // the end of the log at the last tick
  actor_alarm tick_alarm_{*self_, caf::make_message(raft_tick{})};
  actor_alarm flush_alarm_{*self_, caf::make_message(flush_due{})};
  std::optional<std::uint64_t> flush_at_ns_;
  std::uint64_t sent_bytes_ = 0;  // in this flush

  std::map<client_token, caf::actor_addr> ports_;
  std::uint64_t last_request_ = 0;
  std::map<std::uint64_t, caf::typed_response_promise<barrier_answer>> barriers_;
  std::map<std::uint64_t, caf::typed_response_promise<request_answer>> requests_;
  std::vector<caf::actor> watchers_;
  std::shared_ptr<const raft::configuration> members_;
  raft::leadership leadership_;
  std::vector<clock_difference> wrong_clocks_;

  bool closing_ = false;
  bool log_closing_ = false;
  std::uint64_t close_by_ns_ = 0;
  std::vector<caf::typed_response_promise<log_closed>> closers_;
  std::optional<log_closed> closed_;  // the result of closing

  std::uint64_t groups_ = 0;
};

using raft_actor = caf::stateful_actor<raft_state, hosted_actor>;

}  // namespace cairn::actors
