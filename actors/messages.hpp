#pragma once
// Messages between actors: plain structs of values, ids and immutable shared bytes. type_ids.hpp
// declares them to CAF. Only peer_envelope crosses processes.
//
// Handles are dynamically typed (caf::actor), because a gateway port is an actor_companion and has
// no behaviour that a typed handle could check. Messages by receiver:
//
//   RaftActor, from clients     append_batch, await_commit, ask_log -> log_report,
//                               close_log -> log_closed
//   gateway port                append_outcomes, log_advanced, wait_alarm, subscription_tasks
//   LogActor                    persist -> persisted, reserve_room -> room_reserved,
//                               load_entries -> loaded, attach_raft, ask_log, close_log,
//                               apply_retention, trim_log, segments_changed, sync_segments,
//                               flush_atom -> ok_atom (after the messages before it)
//   RaftActor                   trim_wanted, log_trimmed, copy_ended, and the answers above;
//                               read_barrier -> barrier_answer,
//                               peer_envelope, link_changed, watch_raft,
//                               change_members -> request_answer,
//                               request_transfer -> request_answer, ask_raft -> raft_report,
//                               ask_timeline -> entry_timeline
//   ClusterActor                raft_changed, link_changed, change_cluster -> cluster_change_done
//   SegmentActor                segment_read -> segment_records, repair_segment -> repair_result,
//                               pack_read -> read_outcome, segment_facts
//   BucketActor                 pack_read -> read_outcome
//   HistoryActor                raft_changed, append_outcomes
//   ReaderActor                 read_request -> read_outcome, segment_read -> segment_records,
//                               pack_read -> read_outcome, load_entries -> loaded
//   MaintenanceActor            watch_log, run_chores
//   RepairActor                 await_repair -> repair_result, raft_changed, peer_envelope
//   StreamsActor                run_chores, copy_wanted, await_repair -> repair_result,
//                               raft_changed, peer_envelope, close_log -> log_closed
//   NodeActor                   actor_started, actor_stopped, list_actors -> actor_list, log_fenced
//   InspectActor                inspect_question -> inspect_reply (inspect/inspect_messages.hpp),
//                               peer_envelope, link_changed
//   all of them                 describe -> actor_report
//
// An arrow is a CAF request with a response: if the receiver dies, the sender gets an error.
// Appends are plain messages, because one answer covers many; a port monitors the RaftActor
// instead.

#include "actors/raft/progress.hpp"
#include "actors/raft/ready.hpp"
#include "actors/raft/status.hpp"
#include "actors/replica/messages.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "actors/streams/stream_messages.hpp"
#include "proto/cluster_context.hpp"
#include "storage/base/append.hpp"
#include "storage/base/bytes.hpp"
#include "storage/base/errc.hpp"
#include "storage/base/ids.hpp"
#include "storage/base/read.hpp"

#include <caf/actor.hpp>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace cairn::v1 {
class RaftState;
}  // namespace cairn::v1

namespace cairn::actors {

// --- appends -------------------------------------------------------------------------------------

/// The appends that a port gathered since its last flush. Answered with append_outcomes, each item
/// exactly once, not necessarily all in one message.
struct append_batch {
  caf::actor port;
  std::vector<append_item> items;
};

// --- reads ---------------------------------------------------------------------------------------

/// Asks for one log_advanced once the committed end passes `beyond`. Each port has one request; a
/// later one replaces it.
struct await_commit {
  caf::actor port;
  record_offset beyond;
};

struct log_advanced {
  log_range range;
};

/// Asks for the end of the log before a linearizable read. Answered with barrier_answer.
struct read_barrier {
  std::uint64_t deadline_ns = 0;  ///< env::monotonic_ns(); ends the wait for a leader
};
/// A port's timer for the earliest deadline of its waiting reads.
struct wait_alarm {};

// --- between a RaftActor and its LogActor: also replica/messages.hpp
// -------------------------------

/// Tells the LogActor which RaftActor to notify about retention.
struct attach_raft {
  caf::actor raft;
};

// --- segments, maintenance, retention ------------------------------------------------------------

/// Names a segment. A position may be in both kinds until the log drops what was cleaned.
struct segment_id {
  bool cleaned = false;
  record_offset begin;
  std::uint64_t number = 0;  ///< its base index or, if cleaned, the number of its file or pack

  auto operator<=>(const segment_id&) const = default;
};

/// What the LogActor tells a SegmentActor, at its start and after each change.
struct segment_facts {
  bool closed = false;  ///< it takes no writes; only then are `end` and `size_bytes` set
  record_offset end{};
  std::uint64_t size_bytes = 0;
  segment_health health = segment_health::good;
  bool is_pack = false;

  bool operator==(const segment_facts&) const = default;
};

/// The cleaned segments have changed, or the damage that is known in segments of that kind.
struct segments_changed {
  bool cleaned = false;
  damaged_segments damage;
  segment_span where = k_all_segments;  ///< not of the damage
};

/// A reader has found no SegmentActor, or the one it asked has ended. The LogActor sends the
/// message back once the directory is up to date.
struct sync_segments {
  std::uint64_t ended = 0;  ///< the actor's id; 0: there was none
};

/// A read has found damage in this segment.
struct repair_segment {
  await_repair what;
  bool of_table = false;  ///< see repair_step
  caf::actor by;          ///< the StreamsActor if `of_table`, else the RepairActor
};

/// Tells the MaintenanceActor which log to maintain.
struct watch_log {
  caf::actor log;
};

/// There is background work: storage's chores, or a checkpoint.
struct run_chores {};
struct chores_done {
  std::uint64_t count = 0;
};

/// Roll the active segment if it is old, and check what has expired.
struct apply_retention {};

/// Process the pending work. The RaftActor queues this at the end of its own mailbox.
struct flush_group {};

/// The RaftActor's replica has asked to be flushed by now.
struct flush_due {};

/// A RaftActor's timer tick.
struct raft_tick {};

/// Closes the log. Queued appends are written first; later ones are refused. Answered with
/// log_closed.
struct close_log {};
struct log_closed {
  errc code = errc::none;
  std::string detail;
};

// --- between a RaftActor and the ClusterActor
// -----------------------------------------------------

/// Sends raft_changed to `who` now and after each change.
struct watch_raft {
  caf::actor who;
};

/// Sent as soon as the core reports a change, because a configuration takes effect when it is
/// appended.
struct raft_changed {
  raft::leadership lead;
  std::shared_ptr<const raft::configuration> members;  ///< in effect; never null
  log_index last_entry{};  ///< of this node's log at the change, committed or not
};

/// Change the group, see raft::change_membership. Answered once the change is committed, or with
/// unavailable (not the leader, a change is in progress, a learner lags), invalid_argument,
/// too_large: nothing was done; outcome_unknown: leadership was lost meanwhile.
struct change_members {
  std::vector<raft::member_change> changes;
  shared_bytes context;
};

/// Transfer leadership to `target`. Answered once it leads, or with unavailable or
/// invalid_argument.
struct request_transfer {
  raft::node_id target;
};

/// Means "unknown" or "never".
inline constexpr std::uint64_t k_unknown = ~std::uint64_t{0};

/// What a leader knows of a peer.
struct raft_peer_report : raft::peer_status {
  raft::node_id node;
  record_offset match_offset;  ///< everything below is on the peer's disk
  std::uint64_t lag_ms = 0;    ///< see lag_meter
};

struct ask_raft {};
struct raft_report {
  raft::node_id self;
  raft::leadership lead;
  log_index commit;
  log_index last;
  log_index durable;          ///< on this node's disk up to here
  record_offset next_offset;  ///< of the whole log, committed or not
  std::shared_ptr<const raft::configuration> members;
  log_index members_index;
  std::vector<raft_peer_report> peers;  ///< of a leader, without itself
  bool fenced = false;
  std::shared_ptr<const v1::RaftState> shown{};  ///< for operators; set together with `members`
  std::map<raft::election_cause, std::uint64_t> election_counts{};  ///< since the start
};

// --- the cluster ---------------------------------------------------------------------------------

/// A client's request for a membership change or leadership transfer.
struct change_cluster {
  using action = proto::cluster_action;
  action what = action::add_member;
  std::string node;
  std::string peer;  ///< add_member: the new node's address
  std::string log;   ///< move_leader
  std::uint32_t timeout_ms = 10'000;
};
struct cluster_change_done {
  errc code = errc::none;
  std::string detail{};
  bool changed = true;
  std::string leader{};  ///< node id; empty: unknown
  term_id term;
};

/// A member as this node knows it.
struct cluster_member_report : proto::cluster_member {
  std::string role;               ///< voter, learner
  bool linked = true;             ///< there is a link to it, or it is this node
  std::uint32_t version_max = 0;  ///< highest cluster version that it allows; 0: not linked
};

/// Tells the ClusterActor this node's client addresses. It announces the node only after that.
struct serves_clients {
  std::string http;
};

/// Timer tick of a ClusterActor or JoinActor.
struct cluster_tick {};

struct cluster_report {
  std::string cluster_id;  ///< empty: not a member yet
  std::string node;
  std::uint64_t number = 0;
  std::string leader;  ///< node id; empty: unknown
  term_id term;
  std::vector<cluster_member_report> members;
  std::uint32_t version = 0;  ///< the committed cluster version; 0: unknown
};

// --- diagnostics ---------------------------------------------------------------------------------

struct describe {};

struct actor_report {
  std::uint64_t id = 0;
  std::string kind;
  std::string name;
  std::uint64_t parent = 0;  ///< 0: none
  std::string state;         ///< one line
  std::uint64_t mailbox = 0;
  std::uint64_t processed = 0;
  std::uint64_t restarts = 0;
  std::uint64_t busy_ns = 0;        ///< spent in handlers; see actor_stats.hpp
  std::vector<std::string> events;  ///< newest last
};

struct actor_started {
  caf::actor who;
  std::string kind;
  std::string name;
  std::uint64_t parent = 0;
};
struct actor_stopped {
  std::uint64_t id = 0;
};

/// Lists all actors without their events if `actor` is 0; otherwise that actor with its events.
struct list_actors {
  std::uint64_t actor = 0;
};
struct actor_list {
  errc code = errc::none;
  std::string detail;
  std::vector<actor_report> actors;
};

/// A NodeActor's timeout: answer a list_actors with the reports received so far.
struct list_alarm {
  std::uint64_t list = 0;
};

struct ask_log {
  bool lists_segments = true;
};
struct log_report {
  log_range range;
  std::uint64_t size_bytes = 0;
  term_id term;
  std::vector<segment_info> segments;  ///< the cleaned ones first
  streams_summary streams{};
  unlisted_segments unlisted{};
  log_jumps jumps{};  ///< the positions above are stored ones
};

/// The log takes no more writes because the disk's state is unknown; the node must exit.
struct log_fenced {
  std::string reason;
};

}  // namespace cairn::actors
