#pragma once
// Keeps what operators want to know about a Raft group: latest contacts, leaders, and causes of
// elections. Also creates the events for it (docs/reference/diagnostics.md). Adds the times, as the
// core has no clock.

#include "actors/events/node_events.hpp"
#include "actors/events/raft_peers.hpp"
#include "actors/messages.hpp"
#include "actors/replica/log_clock.hpp"
#include "proto/cairn/v1/inspect.pb.h"
#include "storage/files/env.hpp"

#include <deque>
#include <map>
#include <string>
#include <vector>

namespace cairn::actors {

/// Owner: one RaftActor. Size limited by the number of members.
class raft_chronicle {
public:
  static constexpr std::size_t k_elections_max = 8;

  /// `clock` and `names` must outlive this. `self`: this node's id, used
  /// until its number has a name.
  raft_chronicle(storage::env& clock, event_source events, const raft_peers& names,
                 raft::node_id number, std::string self);

  /// Call for every envelope of the group received from a node.
  void heard(raft::node_id from) { heard_ns_[from] = clock_->monotonic_ns(); }
  void link(const std::string& node, bool up, const std::string& reason);

  /// Takes the core's election steps, in order.
  void elections(const std::vector<raft::election_step>& steps);
  void lead(const raft::leadership& now);
  /// The active configuration has changed.
  void members(const raft::configuration& before, const raft::configuration& after);

  /// The log's disk is full, or has free space again.
  void disk_full(bool full, const std::string& reason);
  /// Call periodically with the total number of appends refused because of a full queue, the bytes
  /// in this queue and their limit.
  void backpressure(std::uint64_t refused, std::uint64_t queued_bytes,
                    std::uint64_t queued_bytes_max);
  /// For leaders: wrong clocks before and now.
  void clocks(const std::vector<clock_difference>& before,
              const std::vector<clock_difference>& now);

  /// Adds times, names and elections to a report and to what it shows.
  void fill(raft_report& report, raft::node_id vote, v1::RaftState& shown) const;
  [[nodiscard]] const std::deque<v1::Election>& elections() const { return elections_; }

private:
  struct link_state {
    bool up = false;
    std::uint64_t since_ns = 0;
    std::string reason;
  };
  /// An episode of refusals.
  struct episode {
    std::uint64_t begun_ns = 0;  // 0: none
    std::uint64_t last_ns = 0;
    std::uint64_t before = 0;
  };

  void take(const raft::election_step& step);
  void stood(const raft::election_step& step, v1::Election& about);
  void ended(const raft::election_step& step, const v1::Election& about);
  [[nodiscard]] v1::Election& record_of(const raft::election_step& step);
  [[nodiscard]] std::string why(const raft::election_step& step, std::uint64_t silence_ms) const;
  [[nodiscard]] std::string name(raft::node_id number) const;
  [[nodiscard]] std::string names_of(const raft::node_set& nodes) const;
  [[nodiscard]] std::uint64_t silence_ms(raft::node_id node) const;
  log_line election_event(const raft::election_step& step, const v1::Election& about) const;

  storage::env* clock_;
  const event_source events_;
  const raft_peers& names_;
  const raft::node_id number_;
  const std::string self_;
  std::map<raft::node_id, std::uint64_t> heard_ns_;
  std::map<std::string, link_state> links_;
  std::deque<v1::Election> elections_;
  std::map<raft::election_cause, std::uint64_t> election_counts_;
  raft::leadership leadership_;
  unix_ms since_ms_;
  unix_ms leader_since_ms_ = 0;
  episode refusing_;
  std::uint64_t refused_ = 0;
};

}  // namespace cairn::actors
