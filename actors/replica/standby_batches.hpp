// Sends a busy leader's entries to its standbys in batches. No commit waits for a standby, so a
// message for each entry would only cost the leader time, and the standby a sync.
//
// It sends only committed entries. A standby cannot know whether a later leader has replaced any
// others, so a recovery would have to doubt them: see has_doubtful_tail().
#pragma once

#include "actors/raft/messages.hpp"
#include "storage/base/units.hpp"

#include <deque>
#include <map>
#include <optional>
#include <vector>

namespace cairn::actors {

/// It delays messages, and cuts appends at the commit index. Each message that it lets out is one
/// that the leader could have sent. Pure; one thread.
class standby_batches {
public:
  /// The time between two batches, and so the longest delay after a commit.
  static constexpr std::uint64_t k_pause_ns = 20'000'000;
  /// A batch of this size goes at once.
  static constexpr std::uint64_t k_full_bytes = 256 * k_kib_bytes;

  /// See standbys_since(). A node that is no longer listed gets all that has waited for it.
  void set_standbys(const raft::node_set& nodes);
  /// Takes the messages to hold out of `messages`, and adds those that are due. `term` and
  /// `commit` are this node's.
  void filter(std::vector<raft::message>& messages, term_id term, log_index commit,
              std::uint64_t now_ns);
  /// Clients of `node` wait for commits, so there is no pause for a moment.
  void awaited_by(raft::node_id node, std::uint64_t now_ns);
  /// When to call filter() again: no later than `other_ns`.
  [[nodiscard]] std::optional<std::uint64_t> due_ns(std::optional<std::uint64_t> other_ns) const;

private:
  struct batch {
    std::deque<raft::message> uncommitted;  // appends; Raft's window for the peer limits them
    std::vector<raft::message> held;        // until the pause ends
    std::uint64_t bytes = 0;                // of `held`
    std::uint64_t due_ns = 0;
    std::uint64_t awaited_until_ns = 0;
    bool is_last = false;  // the node is no longer a standby

    void add(const raft::message& m);
    void admit_committed(term_id term, log_index commit);
  };

  std::map<raft::node_id, batch> batches_;
};

}  // namespace cairn::actors
