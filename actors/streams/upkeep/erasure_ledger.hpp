// Knows how far each member has erased its dead records, and so how far the cluster has. Members
// tell each other directly, so every node can say what erasure waits for. See
// docs/internals/adr/0090-compression-and-erasure.md.
#pragma once

#include "actors/streams/stream_messages.hpp"
#include "actors/streams/upkeep/erasure_schedule.hpp"
#include "actors/wire/copy_codec.hpp"

#include <deque>
#include <map>
#include <optional>

namespace cairn::actors {

/// Pure. Owner: one thread. Nothing here is durable.
class erasure_ledger {
public:
  /// What this node knows about itself.
  struct own_facts {
    erased_point erased;
    log_index applied;
    std::string activity;   ///< why it has not erased further, as in round_wait
    bool may_tell = false;  ///< the cluster version allows reports
  };

  explicit erasure_ledger(std::uint64_t within_ms) { status_.within_ms = within_ms; }

  /// 0: none.
  void set_deadline(std::uint64_t within_ms) {
    status_.within_ms = within_ms;
    tell_at_ns_ = 0;
  }
  /// All members, sorted. Until they include `self`, nothing counts as erased.
  void set_members(raft::node_id self, std::vector<raft::node_id> members);
  /// Continues with values of erasure_status that were stored. Call it before update().
  void resume(record_offset erased_to, log_index lags_at, std::uint64_t delay_ms,
              std::uint64_t now_ns);
  /// Ignores nodes that are not members.
  void hear(raft::node_id from, wire::erasure_report report, std::uint64_t now_ns);
  /// Renews status(), and returns the report to send, with its receivers. They may be none.
  [[nodiscard]] std::pair<wire::erasure_report, std::vector<raft::node_id>> update(
      const own_facts& own, std::uint64_t now_ns);

  [[nodiscard]] const erasure_status& status() const { return status_; }

private:
  struct heard {
    wire::erasure_report report;
    std::uint64_t at_ns = 0;
  };
  /// This entry had been applied at this time.
  struct mark {
    log_index index;
    std::uint64_t at_ns = 0;
    std::uint64_t earlier_ms = 0;  // its age at `at_ns`
  };

  void raise(record_offset erased_to);
  [[nodiscard]] std::uint64_t report_pause_ns() const;
  /// How far a peer counts as erased, and why no further.
  [[nodiscard]] std::pair<erased_point, std::string> judge(raft::node_id peer, bool may_tell,
                                                           std::uint64_t now_ns) const;
  void measure_delay(log_index erased, log_index applied, std::uint64_t now_ns);

  raft::node_id self_;
  std::vector<raft::node_id> members_;
  std::map<raft::node_id, heard> heard_;  // only members
  std::vector<raft::node_id> to_answer_;
  std::optional<wire::erasure_report> told_;
  std::uint64_t tell_at_ns_ = 0;
  std::deque<mark> marks_;  // both fields rise; erasure has passed none
  erasure_status status_;
};

}  // namespace cairn::actors
