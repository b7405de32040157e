// Every member reads each new pack, and tells the log. It lets go of its own copy of the records
// only when it and a majority of the voters have done so. Otherwise a wrong path or key on one
// node, or a directory that the nodes do not share, would cost the cluster its copies. It also
// waits until the pack has settled, and then reads all of it again.
#pragma once

#include "actors/history/history_context.hpp"

namespace cairn::actors {

/// Sets applied_streams::confirm_to() and set_target_is_wrong(). Owner: one thread, which waits for
/// the network. Nothing here is durable.
class pack_confirmer {
public:
  explicit pack_confirmer(history_context& node) : node_(node) {
    node_.streams->set_target_is_wrong(true);  // until the first check
  }

  /// Until then, there is no majority.
  void set_voters(raft::node_id self, std::vector<raft::node_id> voters);
  /// Reads from at most one new pack. True: call it again at once.
  bool advance(const v1::HistoryRow& head);
  /// Call it after advance(). Likewise, for a pack that has settled, or for any if the disk
  /// `lacks_room`. Below cluster version 7, this node decides `alone`.
  bool confirm(const v1::HistoryRow& head, bool alone, bool lacks_room);
  /// The next pack to confirm has not settled yet.
  [[nodiscard]] bool waits() const { return waits_; }
  /// What this node has read, if the log still needs to know.
  [[nodiscard]] maybe_command report(const v1::HistoryRow& head) const;

  /// The next pack to read, if its object is missing or damaged and this node has all its records.
  [[nodiscard]] const pack_row& lost() const { return damaged_ ? damaged_ : lost_; }
  /// Empty: none.
  [[nodiscard]] const std::string& trouble() const {
    return reading_.trouble.empty() ? checking_.trouble : reading_.trouble;
  }

private:
  [[nodiscard]] status check_target(const v1::HistoryRow& head);
  [[nodiscard]] status read(const pack_row& pack);
  [[nodiscard]] bool check_again(bool lacks_room);
  /// A majority has read the packs below this position, if this node has those below `own`.
  [[nodiscard]] std::uint64_t read_by_majority(const v1::HistoryRow& head, std::uint64_t own) const;

  history_context& node_;
  raft::node_id self_;
  std::vector<raft::node_id> voters_;
  std::uint64_t read_to_ = 0;       // Invariant: at least applied_streams::confirmed_to()
  std::uint64_t last_repair_ = 0;   // read_to_ holds for the packs since this job
  std::uint64_t last_written_ = 0;  // a job
  std::uint64_t seen_catalog_ = 0;  // a job
  bool has_checked_ = false;
  pack_row lost_;
  backoff reading_;

  // The second read.
  std::uint64_t checked_to_ = 0;  // Invariant: at most read_to_
  bool waits_ = false;
  pack_row suspect_;  // of checking_
  pack_row damaged_;
  backoff checking_;
};

}  // namespace cairn::actors
