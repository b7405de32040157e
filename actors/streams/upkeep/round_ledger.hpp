// Knows which round of compaction each member has passed. Members tell each other directly while a
// round is unfinished, so a new leader can finish it, and every node can say what it waits for.
// A member that has not told enough is asked, with a request that older programs answer too.
// The reports also say what a member is short of: disk space or memory.
//
// A standby delays no new round, and its lack of room counts for nothing. The end of a round waits
// for it, so that its files stay fit for a recovery, but not once that would stop writes.
// It is also asked what it has applied, because the trash in the bucket waits for that.
#pragma once

#include "actors/streams/round_driver.hpp"
#include "actors/streams/stream_messages.hpp"
#include "actors/wire/copy_codec.hpp"

#include <span>

namespace cairn::actors {

/// Pure. Owner: one thread. Nothing here is durable.
class round_ledger {
public:
  /// Asks for no records. The answer has the round of the member's files, and its applied entry.
  [[nodiscard]] static wire::copy_request question() { return {.sizes = true}; }

  using messages = std::vector<std::pair<raft::node_id, wire::copy_request>>;
  struct own_facts {
    wire::round_report report{};
    std::uint64_t round = 0;
    std::uint64_t finished = 0;
    bool is_pressing = false;  ///< aborted ranges pile up
    bool has_passed = false;   ///< the files, `round`
    std::string obstacle{};    ///< what rounds leave undone, and why; follows the node's name
    bool is_critical = false;  ///< aborted ranges are near their limit
    log_index awaited{};       ///< standbys are asked until they have applied this entry
    bool tombstones_pile_up = false;  ///< they will soon use up a quota
    bool tombstones_block = false;    ///< they have
    std::uint64_t state_bytes = 0;    ///< see state_bytes::lasting()
  };

  /// All members, with learners. Until they include `self`, no round counts as passed.
  void set_members(raft::node_id self, std::span<const raft::node_id> members,
                   std::span<const raft::node_id> standbys = {});
  [[nodiscard]] bool is_standby(raft::node_id node) const;
  [[nodiscard]] bool is_standby() const { return is_standby(self_); }
  /// Ignores nodes that are not members.
  void hear(raft::node_id from, wire::round_report report, std::uint64_t now_ns);
  void hear_answer(raft::node_id from, std::uint64_t files_round, log_index applied);
  /// Renews the values below, and returns what to send now.
  [[nodiscard]] messages update(const own_facts& own, std::uint64_t now_ns);

  [[nodiscard]] const compaction_status& status() const { return status_; }
  [[nodiscard]] const round_progress& progress() const { return progress_; }
  [[nodiscard]] bool is_alone() const { return members_.size() == 1 && members_.contains(self_); }
  /// True if all rounds are finished, or wait for a member that is silent.
  [[nodiscard]] bool rests() const { return rests_; }

private:
  struct heard {
    wire::round_report report{};
    std::uint64_t at_ns = 0;
    std::uint64_t ask_at_ns = 0;
    log_index applied{};
  };

  [[nodiscard]] bool goes_on_without(const heard& standby, const own_facts& own, bool needs_room,
                                     std::uint64_t now_ns) const;
  [[nodiscard]] std::uint64_t lowest_budget(const own_facts& own, std::uint64_t now_ns) const;
  void name_obstacle(const own_facts& own, std::uint64_t now_ns);
  [[nodiscard]] messages talk(const own_facts& own, std::uint64_t now_ns);

  raft::node_id self_;
  std::map<raft::node_id, heard> members_;
  std::vector<raft::node_id> standbys_;
  std::uint64_t tell_at_ns_ = 0;
  std::uint64_t waits_since_ns_ = 0;  // a round is unfinished since then, and none has finished
  std::optional<std::uint64_t> obstacle_since_ns_;
  compaction_status status_;
  round_progress progress_;
  bool rests_ = true;
};

}  // namespace cairn::actors
