#pragma once
// The global view: all entries, votes, leaders and commits of a run. The guarantees of Raft (paper,
// figure 3) are checked against this view and the durable images of the disks.
//
// Every saw_ function returns the violated guarantee, or an empty string.

#include "actors/raft/core.hpp"
#include "actors/replica/messages.hpp"
#include "apps/sim/model/durable_log.hpp"

#include <map>
#include <string>
#include <vector>

namespace cairn::sim {

class truth {
public:
  /// A node's disk has these entries from `from` on. Log matching: entries with the same index and
  /// term are equal and have the same predecessor (paper 5.3; by induction over all entries
  /// written).
  [[nodiscard]] std::string saw_entries(raft::node_id node, const durable_log& disk,
                                        log_index from);
  /// A node's disk has this term and vote. It may vote once per term, even across restarts.
  [[nodiscard]] std::string saw_state(raft::node_id node, const raft::hard_state& state);
  /// A node is the leader. Checks election safety, and leader completeness: it has all entries
  /// committed in earlier terms (paper 5.2, 5.4).
  [[nodiscard]] std::string saw_leader(const raft::core& core);
  /// A node has committed (from, core.commit_index()]. Checks state machine safety (paper 5.4), and
  /// that the entries are durable on a quorum. The configuration may have changed in the same step,
  /// so a quorum of the one `before` also counts.
  [[nodiscard]] std::string saw_commit(const raft::core& core, log_index from,
                                       const raft::configuration& before,
                                       const std::map<raft::node_id, const durable_log*>& disks);
  /// A client was told that its append succeeded.
  [[nodiscard]] std::string saw_ok(const append_outcome& outcome) const;

  [[nodiscard]] log_index committed() const { return log_index(committed_.size()); }
  /// @pre it is committed.
  [[nodiscard]] term_id term_of(log_index index) const {
    return committed_[index.value() - 1].term;
  }
  [[nodiscard]] record_offset end() const {
    return committed_.empty() ? record_offset(0) : committed_.back().next_offset();
  }
  [[nodiscard]] std::uint64_t leader_count() const { return leaders_.size(); }

private:
  struct made {
    entry_facts entry;
    term_id term_before;
  };

  std::map<std::pair<log_index, term_id>, made> made_;
  std::map<term_id, raft::node_id> leaders_;
  std::map<std::pair<raft::node_id, term_id>, raft::node_id> votes_;
  std::map<raft::node_id, term_id> terms_;
  std::vector<entry_facts> committed_;  // of index i + 1
  std::vector<term_id> committed_in_;   // the term in which each entry was committed
};

}  // namespace cairn::sim
