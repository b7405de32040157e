#pragma once
// A copy of a core's state: for invariants, tests, metrics and the console.

#include "actors/raft/configuration.hpp"
#include "actors/raft/progress.hpp"
#include "actors/raft/types.hpp"

#include <map>

namespace cairn::raft {

struct peer_status {
  log_index match;
  log_index next;
  send_state state = send_state::probe;
  std::uint64_t window_bytes = 0;  ///< sent, but not acknowledged
  std::size_t window_messages = 0;
  bool active = false;  ///< heard from within the last one or two election timeouts
  bool heard = false;   ///< since the last quorum check

  /// True if the logs are known to agree up to `match`, and entries are being sent.
  [[nodiscard]] bool replicating() const { return state == send_state::replicate; }
};

struct core_status {
  node_id self;
  role as = role::follower;
  term_id term;
  node_id vote;
  node_id leader;
  log_position start;
  log_position last;
  record_offset start_offset;  ///< of the first record kept
  record_offset next_offset;   ///< after `last`
  log_index commit;
  log_index visible;  ///< the last one handed out
  log_index durable;
  log_index handed;  ///< on disk or being written
  log_index config_index;
  configuration config;
  std::map<node_id, peer_status> peers;  ///< of a leader
  std::uint64_t window_bytes = 0;        ///< entries in memory
  std::size_t proposal_count = 0;
  std::size_t read_count = 0;
  std::uint32_t election_elapsed_ticks = 0;  ///< since the leader, or a candidate, was heard from
  std::uint32_t election_timeout_ticks = 0;  ///< a follower's current randomised timeout
  std::uint32_t stall_ticks = 0;             ///< of the write in flight
  std::map<node_id, bool> votes;             ///< of a candidate
  node_id transferee;                        ///< target of the leadership transfer
  bool fenced = false;
};

}  // namespace cairn::raft
