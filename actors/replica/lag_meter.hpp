// Tells how old the first committed entry is that a member lacks. The entry itself may have left
// the log, and those that Raft writes have no time of their own. So every node notes when it sees
// entries commit.
#pragma once

#include "actors/raft/types.hpp"

#include <map>
#include <vector>

namespace cairn::actors {

/// Pure; one thread. Times are monotonic. Ages are exact to 10 ms or a few percent, but may be too
/// low for entries from before this node's start. Memory: 64 KiB at most.
class lag_meter {
public:
  /// Call it whenever the commit index may have risen.
  void committed(log_index index, std::uint64_t now_ns);
  /// This node has become the leader, and `first` is the first entry of its term.
  void leads_from(log_index first) {
    term_begin_ = first;
    last_sent_.clear();
  }
  void link_changed(raft::node_id node, bool up);
  /// `node` is about to get an entry from the disk, whose timestamp has this age.
  void sends_old(raft::node_id node, log_index index, std::uint64_t age_ms, std::uint64_t now_ns);

  /// For the leader. `match` is 0 if the node has not answered it. The node is then taken to lack
  /// what was committed since its link was lost, or else in this term.
  [[nodiscard]] std::uint64_t lag_ms(raft::node_id node, log_index match,
                                     std::uint64_t now_ns) const;

private:
  struct mark {
    log_index index;
    std::int64_t at_ms = 0;
  };

  void thin_out(std::int64_t now_ms);

  log_index commit_;
  log_index term_begin_;
  std::vector<mark> marks_;  // each stands for the entries up to the next; both fields rise
  std::map<raft::node_id, log_index> unlinked_from_;
  std::map<raft::node_id, mark> last_sent_;
};

}  // namespace cairn::actors
