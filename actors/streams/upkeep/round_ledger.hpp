// Knows which round of compaction each member has passed. Members tell each other directly while a
// round is unfinished, so a new leader can finish it, and every node can say what it waits for.
#pragma once

#include "actors/streams/round_driver.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/wire/copy_codec.hpp"

#include <span>

namespace cairn::actors {

/// Pure. Owner: one thread. Nothing here is durable.
class round_ledger {
public:
  struct own_facts {
    wire::round_report report;
    std::uint64_t round = 0;
    std::uint64_t finished = 0;
    bool is_pressing = false;  ///< aborted ranges pile up
  };

  /// All members, with learners. Until they include `self`, no round counts as passed.
  void set_members(raft::node_id self, std::span<const raft::node_id> members);
  /// Ignores nodes that are not members.
  void hear(raft::node_id from, wire::round_report report, std::uint64_t now_ns);
  /// Renews the values below, and returns the members that get this node's report now.
  [[nodiscard]] std::vector<raft::node_id> update(const own_facts& own, std::uint64_t now_ns);

  [[nodiscard]] const compaction_status& status() const { return status_; }
  [[nodiscard]] const round_progress& progress() const { return progress_; }
  [[nodiscard]] bool is_alone() const { return members_.size() == 1 && members_.contains(self_); }
  /// True if all rounds are finished, or wait for a member that is silent.
  [[nodiscard]] bool rests() const { return rests_; }

private:
  struct heard {
    wire::round_report report{};
    std::uint64_t at_ns = 0;
  };

  raft::node_id self_;
  std::map<raft::node_id, heard> members_;
  std::uint64_t tell_at_ns_ = 0;
  std::uint64_t waits_since_ns_ = 0;  // a round is unfinished since then, and none has finished
  compaction_status status_;
  round_progress progress_;
  bool rests_ = true;
};

}  // namespace cairn::actors
