#pragma once
// Saves the messages that tell a follower about a commit, while appends follow each other closely.
// The next append has the commit index too, so such a notice only wakes the follower for nothing.

#include "actors/raft/messages.hpp"

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

namespace cairn::actors {

/// Filters a leader's messages. It only delays notices, by at most k_hold_ns, or drops them when a
/// later message says the same. So to Raft it looks like a network. Pure; one thread.
class commit_notices {
public:
  /// A notice is needless if an append follows within this time.
  static constexpr std::uint64_t k_hold_ns = 1'000'000;
  /// Notices are held after this many needless ones in a row, until one was needed.
  static constexpr std::uint32_t k_needless_min = 8;
  /// How long awaited_by() lasts.
  static constexpr std::uint64_t k_awaited_ns = 1'000'000'000;

  /// Takes the notices to hold out of `messages`, and adds those that are due.
  void filter(std::vector<raft::message>& messages, std::uint64_t now_ns);
  /// Clients of `node` wait for commits, so it gets its notices at once.
  void awaited_by(raft::node_id node, std::uint64_t now_ns);
  /// When to call filter() again. Nothing: no notice is held.
  [[nodiscard]] std::optional<std::uint64_t> due_ns() const;

private:
  /// Invariant: `held` implies `noticed_ns`.
  struct follower {
    std::optional<std::uint64_t> noticed_ns;  // of the first notice since the last append
    std::optional<raft::message> held;
    std::uint32_t needless = 0;
    std::uint64_t awaited_until_ns = 0;
  };

  /// False: `m` is held.
  [[nodiscard]] bool passes(const raft::message& m, std::uint64_t now_ns);

  std::map<raft::node_id, follower> followers_;
};

}  // namespace cairn::actors
