#pragma once
// The contract between the core and its driver: what goes in, and what comes out.
//
// The driving loop:
//
//   core.step(input);                       // as many as there are
//   ready batch = core.take_ready();
//   send(batch.messages);                   // now: each says only what is durable already
//   publish(batch.visible);                 // let readers see up to here
//   answer(batch.proposals, batch.reads);
//   if (batch.persist) storage.write(*batch.persist);   // asynchronous; then, once synced:
//   ... core.step(persist_done{ticket});    // releases the messages that had to wait for it
//
// Messages that depend on a write stay inside the core until its persist_done, so a driver cannot
// send them too early, and replies from an outdated term are dropped there
// (docs/internals/adr/0021-raft-messages-wait-in-core.md).

#include "actors/raft/messages.hpp"
#include "storage/base/errc.hpp"

#include <optional>
#include <string_view>
#include <variant>
#include <vector>

namespace cairn::raft {

// ---------------------------------------------------------------------------------------- inputs

/// One unit of time has passed. All timeouts in core_config are counted in ticks.
struct tick {
  /// The driver has messages that have waited longer than a tick. Heartbeats are still sent, but
  /// this tick does not count towards any peer's timeout.
  bool behind = false;
};

/// Append `payload`. Answered exactly once in ready::proposals.
struct propose {
  proposal_id id;
  entry_kind kind = entry_kind::data;  ///< data or control
  std::uint8_t codec = 0;
  std::uint32_t record_count = 0;
  unix_ms timestamp_ms = 0;  ///< raised to the previous entry's if lower
  shared_bytes payload;
};

/// Change the group. Answered once in ready::proposals: ok when the final configuration is
/// committed. New voters must be learners that have caught up.
struct change_membership {
  proposal_id id;
  std::vector<member_change> changes;
  shared_bytes context;  ///< replaces configuration::context
};

/// Transfer leadership to `target`. A notice reports the result.
struct transfer_leadership {
  node_id target;
};

/// Asks which index must be visible before a linearizable read. Answered exactly once in
/// ready::reads.
struct read_index {
  read_id id;
};

/// The whole batch with this ticket is durable.
struct persist_done {
  persist_ticket ticket;
};

/// A write or sync has failed, so the state of the disk is unknown. The core stops permanently.
struct persist_failed {};

/// Answer to a load_request. It may have fewer entries than requested; none means that the read
/// failed.
struct entries_loaded {
  node_id peer;
  std::uint64_t request = 0;
  std::vector<entry> entries;
};

/// Answer to a snapshot_needed.
struct snapshot_available {
  node_id peer;
  std::uint64_t request = 0;
  snapshot content;
};

/// Storage has removed every entry up to and including `last_removed`.
/// @pre `last_removed` is visible.
struct log_trimmed {
  log_index last_removed;
  record_offset start_offset;  ///< of the first record after it
};

/// The connection to a node has closed, or reopened. If it is the leader's that closed, the leader
/// is probably dead, so this node asks for pre-votes without waiting for its election timeout.
struct link_changed {
  node_id node;
  bool up = true;
};

/// The peer's machine has received more data, although the peer has not acknowledged an entry. Its
/// link is slow, not broken.
struct bytes_arrived {
  node_id node;
};

using input = std::variant<tick, message, propose, change_membership, transfer_leadership,
                           read_index, persist_done, persist_failed, entries_loaded,
                           snapshot_available, log_trimmed, link_changed, bytes_arrived>;

// --------------------------------------------------------------------------------------- outputs

/// One write. In this order: `state`, `install`, `truncate_from`, `entries`; then one sync; then
/// persist_done. After a crash any prefix of these steps may be on disk, a part of `entries`
/// included. At most one batch is in flight at a time; changes made meanwhile go into the next one.
struct persist_batch {
  persist_ticket ticket;
  std::optional<hard_state> state;  ///< must be on disk before any entry of this batch
  std::optional<snapshot> install;  ///< drop the whole log, start again after `install->last`
  std::optional<log_index> truncate_from;  ///< remove this entry and all after it, first
  std::vector<entry> entries;              ///< contiguous, to be put at the end of the log
};

enum class proposal_outcome : std::uint8_t {
  ok,        ///< committed at `position`
  not_done,  ///< nothing was appended, for `reason`
  unknown,   ///< leadership or the disk was lost after the append; it may still commit
};

struct proposal_answer {
  proposal_id id;
  proposal_outcome outcome = proposal_outcome::unknown;
  log_position position;     ///< of the entry; unset with not_done
  errc reason = errc::none;  ///< not_done: unavailable, overloaded, too_large, invalid_argument
  std::string_view detail;   ///< not_done: why, for diagnostics; static text
};

struct read_answer {
  read_id id;
  bool ok = false;  ///< false: no leader, or leadership changed; try again
  log_index index;  ///< read when this is visible
};

/// Requests entries that the core no longer holds: read [first, last), up to `bytes_max` but at
/// least one entry.
struct load_request {
  node_id peer;
  std::uint64_t request = 0;
  log_index first;
  log_index last;
  std::uint64_t bytes_max = 0;
};

/// `peer` needs entries that are gone from this log: make a snapshot that ends at `at_least` or
/// later, and not beyond what is visible.
struct snapshot_needed {
  node_id peer;
  std::uint64_t request = 0;
  log_index at_least;
};

enum class notice_kind : std::uint8_t {
  message_refused,  ///< invalid message from `node` (`detail`): count it and disconnect
  entries_lost,     ///< this replica lacks entries that it acknowledged, and is fenced (`detail`)
  history_differs,  ///< `node` contradicts what is committed here: this replica is fenced
  disk_stalled,     ///< the write in flight takes longer than disk_stall_ticks
  quorum_lost,      ///< stepped down: no quorum was heard for an election timeout
  commit_stalled,   ///< stepped down: heartbeats reach the others, entries do not
  removed_from_group,  ///< stepped down: the committed configuration excludes this node
  transfer_done,       ///< `node` has taken over
  transfer_aborted,    ///< this node stays leader (`detail`)
};

struct notice {
  notice_kind kind = notice_kind::message_refused;
  node_id node;
  std::string_view detail;  ///< static text
};

/// Why there is an election.
enum class election_cause : std::uint8_t {
  start,           ///< this node has heard from no leader since it started
  no_heartbeat,    ///< the leader was not heard from for an election timeout
  link_closed,     ///< the connection to the leader closed
  transfer,        ///< the leader transferred leadership
  lost_quorum,     ///< this node was leader and lost contact with a quorum
  commit_stalled,  ///< this node led, and its entries did not reach a quorum
  disk_stalled,    ///< this node led, and its disk did not finish a write
  higher_term,     ///< another node is in a later term
  leader_removed,  ///< the leader is no longer a voter
  only_voter,      ///< this node is the only voter
};
/// Lower-case name with hyphens, such as "no-heartbeat".
[[nodiscard]] std::string_view to_string(election_cause cause);

enum class election_stage : std::uint8_t {
  vacant,  ///< this node has lost its leader, or the term has ended
  stands,  ///< this node asks whether it would be elected: the pre-vote
  asks,    ///< this node asks for votes
  lost,    ///< this node lost, or yielded to another candidate
};

/// An election event seen by this node. `leadership` reports the winner.
struct election_step {
  election_stage stage = election_stage::vacant;
  term_id term;  ///< of the election
  election_cause cause = election_cause::start;
  node_id previous;                ///< the previous leader; k_nobody: unknown
  node_id candidate;               ///< k_nobody: unknown
  std::uint32_t silent_ticks = 0;  ///< since the last message from `previous`
};

/// The leader, as far as this node knows.
struct leadership {
  role as = role::follower;
  term_id term;
  node_id leader;  ///< k_nobody: unknown
  bool operator==(const leadership&) const = default;
};

/// Work that the driver can do now. Each item is returned only once.
struct ready {
  /// Write it; nothing else here waits for it.
  std::optional<persist_batch> persist;
  /// Send now, before or after anything else here.
  std::vector<message> messages;
  /// Entries up to here are committed and durable on this node: show them to readers. Needs no
  /// write. Never goes back in a process.
  std::optional<log_index> visible;
  /// Answer now. Each proposal gets exactly one answer; ok means durable on a quorum, which need
  /// not include this node yet.
  std::vector<proposal_answer> proposals;
  /// Answer once `index` is visible.
  std::vector<read_answer> reads;
  /// Read from storage, off the critical path; then step entries_loaded.
  std::vector<load_request> loads;
  /// Create a snapshot; then step snapshot_available.
  std::vector<snapshot_needed> snapshots;
  /// For logs, metrics and operators. The driver must act on message_refused and fencing notices.
  std::vector<notice> notices;
  /// For diagnostics. Oldest first; all happened before `lead`.
  std::vector<election_step> elections;
  /// Set when it has changed.
  std::optional<leadership> lead;
};

}  // namespace cairn::raft
