// Sends a busy leader's entries to its standbys in batches. No commit waits for a standby, so a
// message for each entry would only cost the leader time, and the standby a sync.
#pragma once

#include "actors/raft/messages.hpp"
#include "storage/base/units.hpp"

#include <map>
#include <optional>
#include <vector>

namespace cairn::actors {

/// Only delays messages, and keeps their order. So to Raft it looks like a network. Pure; one
/// thread.
class standby_batches {
public:
  /// The time between two batches, and so the longest delay.
  static constexpr std::uint64_t k_pause_ns = 20'000'000;
  /// A batch of this size goes at once.
  static constexpr std::uint64_t k_full_bytes = 256 * k_kib_bytes;

  void set_standbys(const raft::node_set& nodes);
  /// Takes the messages to hold out of `messages`, and adds those that are due.
  void filter(std::vector<raft::message>& messages, std::uint64_t now_ns);
  /// Clients of `node` wait for commits, so nothing is held for a moment.
  void awaited_by(raft::node_id node, std::uint64_t now_ns);
  /// When to call filter() again: no later than `other_ns`.
  [[nodiscard]] std::optional<std::uint64_t> due_ns(std::optional<std::uint64_t> other_ns) const;

private:
  struct batch {
    std::vector<raft::message> held;
    std::uint64_t bytes = 0;
    std::uint64_t due_ns = 0;
    std::uint64_t awaited_until_ns = 0;
    bool is_last = false;  // the node is no longer a standby
  };

  std::map<raft::node_id, batch> batches_;
};

}  // namespace cairn::actors
