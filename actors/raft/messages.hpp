#pragma once
// Messages between replicas. Plain values; the driver defines the wire format.
//
// Every message carries its sender's term. The core releases a message only when the state it
// reports is durable (ready.hpp). A driver may reorder, delay, duplicate or drop messages.

#include "actors/raft/configuration.hpp"
#include "actors/raft/types.hpp"

#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

namespace cairn::raft {

/// Asks for a vote (paper 5.2, 5.4.1), or only whether one would be given (dissertation 9.6).
struct vote_request {
  log_position last;      ///< of the candidate's log
  bool pre = false;       ///< pre-vote: the message's term is the one that *would* be used
  bool transfer = false;  ///< the leader asked for this election, so ignore its lease
};

struct vote_response {
  bool granted = false;
  bool pre = false;  ///< answers a pre-vote; if granted, the message's term is the one asked for
};

/// Entries that follow `prev`. Without entries it is a probe (paper 5.3).
struct append_request {
  log_position prev;
  std::vector<entry> entries;
  log_index commit;  ///< the leader's; a follower uses it only up to what this message verifies
};

struct append_response {
  bool accepted = false;
  /// Accepted: the follower's log equals the leader's up to here, durably.
  /// Refused: the index of the request's `prev`.
  log_index index;
  /// Refused: the last position where the logs may still agree (end of paper 5.3).
  log_position hint;
};

/// Keeps leadership (paper 5.2) and carries a read round (dissertation 6.4).
struct heartbeat_request {
  log_index commit;         ///< never beyond what this follower has acknowledged
  std::uint64_t round = 0;  ///< never used twice in a term
  /// The last entry that this follower has acknowledged in this term: it must still have it.
  log_position last;
};

struct heartbeat_response {
  std::uint64_t round = 0;
  log_index received = {};  ///< the logs are equal up to here, durably or not
};

/// Tells a follower what is committed, so that its readers need not wait for a heartbeat. Not
/// answered.
struct commit_notice {
  log_index commit;  ///< never beyond what this follower has acknowledged
};

/// Replaces the follower's whole log with an empty one that starts at `next_offset` (paper section
/// 7).
struct snapshot {
  log_position last;  ///< the last entry that the snapshot covers
  record_offset next_offset;
  configuration config;  ///< in effect at `last`
  /// Timestamp of `last`; 0: unknown. Keeps timestamps from going back if the receiver becomes
  /// leader.
  unix_ms last_timestamp_ms = 0;
};

struct snapshot_request {
  snapshot content;
};

/// Campaign now (dissertation 3.10).
struct timeout_now_request {};

/// A follower asks for a read index on behalf of its own reader.
struct read_index_request {
  std::uint64_t incarnation = 0;  ///< random per core, so that a restarted core ignores old answers
  read_id id;
};

struct read_index_response {
  std::uint64_t incarnation = 0;
  read_id id;
  bool ok = false;
  log_index index;
};

using message_body =
    std::variant<vote_request, vote_response, append_request, append_response, heartbeat_request,
                 heartbeat_response, commit_notice, snapshot_request, timeout_now_request,
                 read_index_request, read_index_response>;

struct message {
  node_id from;
  node_id to;
  term_id term;
  message_body body;
  /// The sender's wall clock, set by the driver; 0: unknown.
  unix_ms clock_ms = 0;
  /// The sender's disk will soon refuse entries. Set and read by the driver.
  bool short_of_room = false;
  /// From the sender to a majority; 0: unknown. Likewise.
  std::uint32_t round_trip_us = 0;
};

/// Stable lower-case name of the body, such as "append-request": for logs and metrics.
[[nodiscard]] std::string_view name_of(const message_body& body);

/// Why the message is invalid, or empty. Checks number ranges, contiguous indexes and offsets,
/// non-decreasing terms, and configurations. The driver should disconnect a peer that fails this.
[[nodiscard]] std::string_view malformed(const message& m);

}  // namespace cairn::raft
