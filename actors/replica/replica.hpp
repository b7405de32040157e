#pragma once
// One replica of a log: a raft::core plus all surrounding logic that needs no threads or CAF.
//
// The driving loop, the same for the RaftActor and for simulation:
//
//   replica.set_time(now);
//   replica.append(...); replica.receive(...); replica.persisted(...);   // as many as there are
//   replica_effects out = replica.take();
//   publish(out.publish);                   // first: answers must not be ahead of readers
//   carry out the rest, in any order
//
// Appends, and other writes (proto/command.hpp). The leader queues them while a write to the disk
// is in flight, then fills its write_window, without a timer. If more are waiting, their queues
// take turns (turn_table). A follower forwards them to the leader in batches. Without a leader,
// they wait for twice the longest election timeout. The state decides about them when their entry
// is applied. Every append gets exactly one outcome:
//   none             committed, and applied here unless this node is seconds behind
//   outcome_unknown  it may be in the log, but leadership, the link to the leader, the disk or
//                    the deadline was lost before we knew
//   anything else    this attempt stored nothing and never will
//
// Of two appends that this node takes for one queue, the earlier is never stored after the later,
// even if the leader changes (forward_order).
//
// A leader proposes only what fits the reserved space (reserve, room_reserved), so a full disk
// refuses whole appends. It then transfers leadership, because another node may have space. The
// disk counts as full from the first append or write that does not fit. That ends when storage
// reserves the normal amount, or more if more was refused. Small writes that succeed meanwhile do
// not end it. Deletions and some other writes may then use a reserve (room_use).

#include "actors/recorder/recorded_core.hpp"
#include "actors/replica/access_fence.hpp"
#include "actors/replica/commit_notices.hpp"
#include "actors/replica/disk_pace.hpp"
#include "actors/replica/entry_times.hpp"
#include "actors/replica/forward_order.hpp"
#include "actors/replica/lag_meter.hpp"
#include "actors/replica/link_pace.hpp"
#include "actors/replica/log_clock.hpp"
#include "actors/replica/messages.hpp"
#include "actors/replica/standby_batches.hpp"
#include "actors/replica/turn_table.hpp"
#include "actors/replica/write_window.hpp"
#include "actors/state/streams/outage_log.hpp"
#include "actors/streams/applied_streams.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/wire/append_codec.hpp"
#include "storage/segment/frame.hpp"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace cairn::actors {

struct replica_time {
  std::uint64_t monotonic_ns = 0;  ///< env::monotonic_ns()
  unix_ms wall_ms = 0;             ///< env::now_ms()
};

/// Reserved space: a number of entries and their total size (storage::frame_stride_bytes).
struct write_room {
  std::uint64_t bytes = 0;
  std::uint64_t frames = 0;
  bool is_short = false;  ///< see log_store::short_of_room()
};

struct replica_config {
  raft::core_config core;
  std::uint64_t tick_ns = 50'000'000;
  /// Limit for unanswered appends from other nodes. Further ones are refused as overloaded.
  std::uint64_t forwarded_bytes_max = 64 * k_mib_bytes;
  std::uint64_t forwarded_items_max = 64 * 1024;
  write_window_sizes window;
  /// Space that a leader keeps reserved. Refilled when a quarter is left.
  std::uint64_t room_wanted_bytes = 8 * k_mib_bytes;
  /// Limit for unanswered linearizable reads. Further ones are refused as overloaded.
  std::size_t barriers_max = 32 * 1024;
  /// The cluster version of a group whose configuration names none, as in a simulation.
  std::uint32_t version_assumed = proto::k_cluster_version_first;
  /// A wall clock that shows an earlier time is not set. 0: every clock is set.
  unix_ms clock_set_from_ms = 0;
  /// Must have applied all entries that the boot state knows to be committed. Null: start with
  /// empty state.
  std::shared_ptr<applied_streams> streams;
  /// Records all inputs of the core. May be null.
  std::shared_ptr<flight_recorder> recorder;
  /// The driver calls retire() first, so an only voter must not elect itself.
  bool starts_retired = false;
};

/// The outcome of appends of one client.
struct client_outcomes {
  client_token client = 0;
  append_outcomes outcomes;
};

/// Appends to forward to the leader.
struct outgoing_appends {
  raft::node_id to;
  wire::forwarded_appends appends;
};

/// Outcomes to return to the node that forwarded the appends.
struct outgoing_outcomes {
  raft::node_id to;
  wire::forwarded_outcomes outcomes;
};

/// Work for the driver. Each effect is returned only once.
struct replica_effects {
  std::optional<record_offset> publish;   ///< publish records below this; do it first
  log_index publish_last;                 ///< with `publish`: the entry that ends there
  std::vector<raft::message> messages;    ///< may be lost
  std::vector<outgoing_appends> appends;  ///< call appends_dropped() for any that cannot be sent
  /// Send after `messages`, which carry the commit.
  std::vector<outgoing_outcomes> remote_outcomes;
  std::shared_ptr<const raft::persist_batch> persist;  ///< then persisted()
  std::optional<reserve_room> reserve;                 ///< then room_reserved()
  std::optional<copy_wanted> copy;                     ///< for the stream_store; then copied()
  bool checkpoint_due = false;                         ///< the stream_store has work
  subscription_tasks tasks;                            ///< for a task_runner; may be lost
  std::vector<raft::load_request> loads;               ///< then loaded()
  std::vector<client_outcomes> outcomes;               ///< one for each client
  std::vector<proposed_entry> proposed;                ///< entries built from appends
  time_tally queue;                                    ///< how long these had waited
  time_tally forward;                                  ///< appends answered by the leader
  log_index answered;                                  ///< last entry answered; 0: none
  std::uint64_t proposed_appends = 0;                  ///< appends put into entries
  std::uint64_t released_appends = 0;                  ///< in `outcomes`
  std::uint64_t released_bytes = 0;                    ///< payloads of these
  std::vector<client_token> advanced;                  ///< clients whose await() is satisfied
  std::vector<barrier_answer> barriers;
  std::vector<request_answer> requests;
  std::vector<raft::notice> notices;
  std::vector<raft::election_step> elections;  ///< oldest first; all happened before `lead`
  std::optional<raft::leadership> lead;        ///< when it has changed
  bool members_changed = false;                ///< see replica::members()
  bool clocks_changed = false;                 ///< see replica::wrong_clocks()
  std::optional<bool> disk_full;               ///< when it has changed, see no_room() for why
  log_range range;                             ///< as published now
  std::optional<std::uint64_t> take_at_ns;     ///< call take() again by then
  std::optional<slow_disk> yielded;            ///< why it has begun to transfer leadership
  std::optional<slow_link> yielded_to;         ///< likewise
};

/// Owner: one thread. Deterministic: equal inputs and random numbers give equal effects.
class replica {
public:
  /// `random` outlives the replica. A group whose only voter is this replica elects itself at once.
  /// `unapplied`: see stream_boot.
  replica(const replica_config& config, const raft::boot_state& boot, raft::random_source& random,
          std::vector<raft::entry> unapplied = {});

  /// Sets the time for the following inputs. It must not go back.
  void set_time(const replica_time& now) {
    now_ = now;
    clock_.set_time(now.monotonic_ns, now.wall_ms);
    if (config_.recorder) config_.recorder->set_time(now.monotonic_ns, now.wall_ms);
  }
  /// replica_config::tick_ns have passed. `behind`: see raft::tick.
  void tick(bool behind = false);
  /// Proposes waiting appends and returns the pending effects.
  [[nodiscard]] replica_effects take();

  // --- clients of this node ---------------------------------------------------------------------

  /// Each item is answered exactly once in replica_effects::outcomes. @pre ids are unique within
  /// the client.
  void append(client_token client, std::vector<append_item> items);
  /// Asks for one `advanced` once the published end is beyond `beyond`. One request per client is
  /// kept; a later one replaces it.
  void await(client_token client, record_offset beyond);
  /// Asks for one barrier_answer, no later than `deadline_ns` (monotonic).
  void barrier(client_token client, std::uint64_t id, std::uint64_t deadline_ns);
  /// Drops all answers for a disconnected client. Its appends still run.
  void forget(client_token client);

  // --- other nodes ------------------------------------------------------------------------------

  /// `from` is the sender as identified by the link.
  void receive(raft::node_id from, raft::message m);
  void receive(raft::node_id from, wire::forwarded_appends appends);
  void receive(raft::node_id from, const wire::forwarded_outcomes& outcomes);
  /// Reports that a batch from replica_effects::appends could not be sent. Its appends are retried.
  /// Drop the batches after it too: an append that they overtake is refused.
  void appends_dropped(raft::node_id to, std::uint64_t batch);
  /// Reports that the link to a node is up or down. If down, messages in flight may or may not have
  /// arrived.
  void link_changed(raft::node_id node, bool up);
  /// Reports that a node's machine has received more data.
  void bytes_arrived(raft::node_id node) { core_.step(raft::bytes_arrived{node}); }
  /// Reports the latest round trips of probes, in microseconds. Nodes that are down have none.
  void set_round_trips(const std::map<raft::node_id, std::uint64_t>& by_node);

  // --- storage ----------------------------------------------------------------------------------

  /// none: durable. disk_full: the batch is issued again later. Any other code fences the replica
  /// permanently, because the state of the disk is unknown.
  void persisted(raft::persist_ticket ticket, errc code, const std::string& detail,
                 const write_room& room);
  void room_reserved(errc code, const std::string& detail, const write_room& room);
  void loaded(raft::node_id peer, std::uint64_t request, std::vector<raft::entry> entries);
  /// See trim_wanted. The leader proposes it as an entry, unless an earlier entry changes the
  /// settings. Followers ignore it. @pre `begin` is published.
  void want_trim(record_offset begin, std::uint64_t settings_changes);
  void log_trimmed(log_index last_removed, record_offset start_offset);
  void copied(const copy_ended& result);

  // --- the group --------------------------------------------------------------------------------

  /// Each is answered exactly once in replica_effects::requests. @pre `request` is not
  /// k_own_request.
  void change_membership(std::uint64_t request, std::vector<raft::member_change> changes,
                         shared_bytes context);
  void transfer(std::uint64_t request, raft::node_id target);
  /// Transfers leadership to any suitable voter, because of trouble with this disk. Rate-limited.
  void yield_leadership();

  // --- shutdown ---------------------------------------------------------------------------------

  /// Refuses later appends as unavailable, with this reason. Queued appends are still written.
  void close(const std::string& reason);
  /// True if all client requests are answered.
  [[nodiscard]] bool drained() const;
  /// Answers all remaining requests, with outcome_unknown for those that may have been stored.
  void abandon(const std::string& reason);
  /// Abandons all requests, and never again leads, votes, stores or applies anything.
  void retire(const std::string& reason);

  [[nodiscard]] const raft::core& core() const { return core_; }
  [[nodiscard]] applied_streams& streams() const { return *streams_; }
  [[nodiscard]] const raft::configuration& members() const { return core_.members(); }
  [[nodiscard]] bool leads() const { return core_.as() == raft::role::leader; }
  /// The range that readers may see.
  [[nodiscard]] log_range range() const;
  /// The timestamp that a new entry would get.
  [[nodiscard]] unix_ms log_time() { return clock_.now(members()); }
  /// See log_clock::settled().
  [[nodiscard]] unix_ms settled_time() { return clock_.settled(members()); }
  [[nodiscard]] const log_clock& clock() const { return clock_; }
  /// Wrong clocks among this node and its peers. Empty unless this node is the leader.
  [[nodiscard]] const std::vector<clock_difference>& wrong_clocks() const { return wrong_clocks_; }
  [[nodiscard]] const std::string& fence_reason() const { return fence_reason_; }
  /// The latest out-of-space message from storage.
  [[nodiscard]] const std::string& no_room() const { return no_room_; }
  [[nodiscard]] bool disk_full() const { return room_missed_bytes_ != 0; }
  /// Why an append would be refused now; empty if it would be accepted.
  [[nodiscard]] std::string why_refused() const;
  /// See lag_meter::lag_ms().
  [[nodiscard]] std::uint64_t lag_ms(raft::node_id node, log_index match) const {
    return lags_.lag_ms(node, match, now_.monotonic_ns);
  }
  /// The last entry that readers see.
  [[nodiscard]] log_index visible_index() const { return visible_; }
  /// Appends that wait to be proposed or sent, and those in flight.
  [[nodiscard]] std::size_t waiting_count() const { return waiting_.size() + stopped_.size(); }
  [[nodiscard]] std::size_t open_count() const { return open_items_; }
  /// Distinguishes outcomes for this process from those for an earlier run of the node.
  [[nodiscard]] std::uint64_t incarnation() const { return incarnation_; }

private:
  /// Marks a transfer that the replica started itself.
  static constexpr std::uint64_t k_own_request = 0;
  /// Upper bound for the frame size of a control entry.
  static constexpr std::uint64_t k_control_bytes_max = 128;

  /// The source of an append: a local client, or another node that forwarded it. If neither is set,
  /// the replica itself.
  struct origin {
    client_token client = 0;
    raft::node_id node;
    std::uint64_t incarnation = 0;
    std::uint64_t batch = 0;

    [[nodiscard]] bool remote() const { return node != raft::k_nobody; }
    auto operator<=>(const origin&) const = default;
  };
  struct waiting_item {
    origin from;
    append_item item;
    std::uint64_t held_until_ns = 0;  // how long it may wait for a leader
    bool needs_time = false;          // it must not be stamped by a clock that is not set
    bool needs_reserve = false;       // there was no ordinary room for it
    bool is_patch = false;            // it changes cluster settings
    bool may_remove = false;          // it may add a large row to the removals
    turn its_turn{};
    std::uint64_t arrival = 0;  // rises with each new append, from 1; a retry keeps it

    [[nodiscard]] std::uint64_t room_bytes() const {
      return storage::frame_stride_bytes(item.payload.size());
    }
  };
  /// A quota refuses it, unless it is the retry of an append that is in the log.
  struct possible_retry {
    waiting_item waiting;
    append_outcome refusal;
    std::optional<raft::log_position> last{};  // no later entry has the original
  };
  /// An append that has been put into an entry.
  struct open_item {
    origin from;
    append_outcome outcome;
    std::uint64_t size_bytes = 0;
    queue_key queue = k_shared_queue;
    std::uint64_t deadline_ns = 0;
    std::size_t place = 0;  // among the writes of its entry
  };
  struct open_frame {
    raft::proposal_id id;
    raft::log_position entry;
    std::uint64_t size_bytes = 0;
    std::vector<open_item> items;
    std::optional<std::uint64_t> give_up_ns{};  // set if a transfer has left it to the next leader
  };
  struct forward {
    raft::node_id to;
    term_id term;
    std::vector<std::optional<waiting_item>> items;  // by position; empty: answered
    std::size_t left = 0;
    std::uint64_t sent_ns = 0;
    std::uint64_t give_up_ns = 0;
  };
  struct pending_barrier {
    client_token client = 0;
    std::uint64_t id = 0;
    std::uint64_t give_up_ns = 0;
  };
  struct answer_facts {
    std::uint32_t durable_on = 0;
    std::uint32_t replicas = 0;
  };
  /// Committed, but not visible here yet.
  struct held_answer {
    open_item item;
    answer_facts facts;
    std::uint64_t until_ns = 0;
  };

  // replica.cpp
  void elect_sole_voter();
  [[nodiscard]] bool take_ready();
  void take_leadership(const raft::leadership& lead);
  void take_notices(const std::vector<raft::notice>& notices);
  void take_requests(const raft::proposal_answer& answer);
  void publish_visible();
  void retry_persist();
  void judge_disk();
  void judge_links();
  /// True: a transfer has begun. `to`: see successor().
  [[nodiscard]] bool yield_for_slowness(raft::node_id to);
  void awaited_by(raft::node_id node);
  void sends_old(raft::node_id node, log_index index, unix_ms timestamp_ms);
  void fence(const std::string& reason);
  [[nodiscard]] std::string why_not() const;
  [[nodiscard]] std::uint64_t hold_ns() const;

  // replica_time.cpp
  void watch_clocks();
  void watch_expiry();
  [[nodiscard]] bool takes_appends() const;
  void note_refusal(const append_item& item);
  void watch_subscriptions();
  [[nodiscard]] bool knows_settings() const;
  [[nodiscard]] std::string removal_control();
  [[nodiscard]] bool removals_are_due();
  void propose_control();
  [[nodiscard]] bool trim_is_due() const;
  [[nodiscard]] bool rules_are_behind();

  // replica_appends.cpp
  void wait(waiting_item item);
  void propose_waiting();
  void take_turns();
  [[nodiscard]] std::vector<waiting_item> next_group(bool checks_quotas);
  void propose(std::span<const waiting_item> items, unix_ms timestamp_ms);
  [[nodiscard]] append_item without_futile_records(const append_item& item);
  void count_proposed(proposed_entry& entry, const append_item& item);
  void take_proposals(const std::vector<raft::proposal_answer>& answers);
  void sweep_waiting();
  void sweep_open();
  void lose_transferred();
  void refuse_waiting(errc code, const std::string& detail);
  void lose(open_frame& frame, const std::string& why);

  // replica_room.cpp
  [[nodiscard]] bool has_room_for(std::uint64_t bytes) const {
    return room_.bytes >= bytes && room_.frames > 0;
  }
  void ask_for_room();
  void ask_for_reserve();
  void reserve(const reserve_room& wanted, std::size_t items);
  [[nodiscard]] room_use use_of(const waiting_item& item);
  void refuse_for_room(const waiting_item& item, errc code, const std::string& detail);
  [[nodiscard]] std::string why_majority_lacks_room() const;
  void spare_followers_room();
  [[nodiscard]] bool any_quota_is_reached() const;
  /// True: it has taken the item.
  [[nodiscard]] bool stop_at_quota(waiting_item& item);
  void settle_possible_retries();
  void answer_unwritten(const waiting_item& item, append_outcome outcome);
  void disk_is_full(std::uint64_t refused_bytes);
  /// The best voter to transfer to; k_nobody: none. Unless `only` is k_nobody, no other counts.
  [[nodiscard]] raft::node_id successor(bool needs_room, raft::node_id only) const;
  void room_is_found(std::uint64_t reserved_bytes);

  // replica_apply.cpp
  void follow_write(const raft::persist_batch& batch);
  void follow_flags();
  [[nodiscard]] raft::log_position last_unapplied_access();
  void follow_access();
  void apply_visible();
  void release_early();
  void give_snapshots(const std::vector<raft::snapshot_needed>& wanted);
  [[nodiscard]] bool defers_snapshot(const raft::message& m);

  // replica_answers.cpp
  void answer(const open_item& item, const answer_facts& facts);
  void answer_when_visible(open_item item, const answer_facts& facts);
  void refuse(const waiting_item& item, errc code, std::string detail);
  void fail(open_item item, errc code, const std::string& detail);
  void release_held();
  void gather_outcomes();
  void wake_waiting();
  [[nodiscard]] answer_facts facts_at(log_index index) const;

  // replica_forward.cpp
  void keep_order();
  void forward_waiting();
  void send_forward(raft::node_id to, std::vector<waiting_item> items);
  void take_back(waiting_item item);
  void lose_forward(const waiting_item& item, const std::string& why);
  void lose_forwards(raft::node_id to, const std::string& why);
  void sweep_forwards();
  void return_remote_appends();

  // replica_reads.cpp
  void ask_reads();
  void take_reads(const std::vector<raft::read_answer>& answers);
  void settle_reads();
  void sweep_barriers();
  void end_all_barriers(const std::string& reason);
  void end_barrier(const pending_barrier& barrier, errc code, std::string detail);

  const replica_config config_;
  recorded_core core_;
  const std::uint64_t incarnation_;
  replica_time now_;
  replica_effects out_;

  // The core's visible index, and the published index, whose offset must be known.
  log_index core_visible_;
  log_index visible_;
  record_offset published_;
  raft::log_position members_at_;      // of the last configuration reported
  std::uint32_t members_version_ = 0;  // its cluster version
  bool members_committed_ = false;     // as of the last take_ready()
  std::uint64_t rules_ = 0;            // as applied; may be out of date

  // Time.
  log_clock clock_;
  std::uint64_t clock_ticks_ = 0;
  std::uint64_t last_tick_ns_ = 0;
  std::uint64_t no_expiry_until_ns_ = 0;
  outage_log outages_{static_cast<std::int64_t>(hold_ns() / 1'000'000)};
  std::optional<std::uint64_t> leads_since_ns_;  // with a clock that is set
  std::optional<std::uint64_t> served_ns_;       // the last tick at which a leader was known
  term_id served_term_;                          // its term
  std::uint64_t outage_ns_ = 0;  // the length of the last time without one, or of a pause
  std::uint64_t outage_end_ns_ = 0;
  std::uint32_t clock_looks_ = 0;           // consecutive checks with the same suspects
  std::vector<clock_difference> suspects_;  // at the last check
  std::vector<clock_difference> wrong_clocks_;

  // Streams.
  const std::shared_ptr<applied_streams> streams_;
  std::deque<raft::entry> unapplied_;            // given to storage
  std::vector<append_outcome> applied_;          // of the last entry
  std::optional<raft::message> snapshot_;        // waits for copied()
  record_offset first_position_;                 // as applied
  std::optional<log_index> flags_at_;            // the configuration whose flags streams_ has
  std::optional<raft::log_position> access_at_;  // see follow_access(); nothing: it is trusted
  access_fence access_fence_;
  trim_wanted trim_wanted_;                     // of a leader
  record_offset trim_proposed_;                 // likewise
  log_index patch_proposed_;                    // likewise: its last change of settings or version
  bool control_wanted_ = false;                 // likewise
  bool control_may_reserve_ = false;            // once per tick, on a full disk
  log_index control_proposed_;                  // likewise
  std::optional<std::uint64_t> removals_seen_;  // settings_changes() at this tick's look at them

  // Storage.
  std::shared_ptr<const raft::persist_batch> writing_;  // issued, not finished
  std::uint64_t retry_persist_ns_ = 0;                  // 0: the write is in flight
  write_room room_;
  std::optional<reserve_room> reserving_;  // issued, not answered
  std::size_t reserving_items_ = 0;        // the writes that wait for it
  std::uint64_t room_pause_ticks_ = 0;     // until the next reservation ahead of need
  std::string no_room_;                    // storage's latest out-of-space message
  // Bytes to reserve to leave the disk-full state; 0: not full.
  std::uint64_t room_missed_bytes_ = 0;
  // When each peer last said that it has room; nothing: it said that it is short of room.
  std::map<raft::node_id, std::optional<std::uint64_t>> had_room_ns_;
  std::uint64_t next_transfer_ns_ = 0;
  disk_pace pace_;  // in this term
  link_pace link_pace_;
  bool was_chosen_ = false;          // the latest election began with a transfer
  std::uint64_t slow_pause_ns_ = 0;  // after the latest transfer for slowness
  std::uint64_t slow_paused_to_ns_ = 0;
  std::string fence_reason_;
  std::string close_reason_;

  // Appends.
  std::deque<waiting_item> waiting_;  // in the order of arrival, or else of places
  turn_table turns_{config_.core.election_ticks};
  bool light_went_alone_ = false;  // in the last group
  std::vector<possible_retry> possible_retries_;
  std::vector<proto::command> write_;  // the commands of the current item
  std::deque<open_frame> open_;        // ascending in id
  std::uint64_t open_bytes_ = 0;
  std::size_t open_items_ = 0;
  write_window window_;  // in this term
  std::uint64_t last_proposal_ = 0;
  std::deque<held_answer> held_;
  std::map<origin, append_outcomes> outcomes_;  // since the last take()
  std::uint64_t remote_items_ = 0;
  std::uint64_t remote_bytes_ = 0;
  commit_notices commit_notices_;
  standby_batches standby_batches_;
  lag_meter lags_;

  // Forwarding.
  std::map<std::uint64_t, forward> forwards_;
  std::uint64_t last_batch_ = 0;
  bool forward_paused_ = false;  // until the next tick
  forward_order order_;
  std::map<std::uint64_t, waiting_item> stopped_;  // the appends of stopped queues, by arrival
  std::uint64_t last_arrival_ = 0;
  std::uint64_t last_revocation_ = 0;  // the arrival of the latest write that may revoke a right

  // Reads.
  std::vector<std::pair<client_token, record_offset>> awaiting_;
  std::vector<pending_barrier> waiting_barriers_;
  std::map<raft::read_id, std::vector<pending_barrier>> rounds_;
  std::multimap<log_index, pending_barrier> confirmed_;
  std::uint64_t last_read_ = 0;
  std::size_t barrier_count_ = 0;
  bool ask_again_ = false;

  // Requests.
  std::map<raft::proposal_id, std::uint64_t> changes_;
  std::optional<std::pair<std::uint64_t, raft::node_id>> transfer_;
};

}  // namespace cairn::actors
