// A cluster of one node: a new one for a restore, or a copy of a member's disk, beside the original
// or after a recovery. It has the real storage and keeper, but no Raft, and commits whatever it
// writes.
#pragma once

#include "apps/sim/cluster/node.hpp"

namespace cairn::sim {

class lone_node {
public:
  /// The deadline of erase_everything().
  static constexpr std::uint64_t k_erase_ms = 2000;

  /// True if the node runs, has a catalog and no damage, and has applied its whole log.
  [[nodiscard]] static bool can_copy(const node& from);
  /// Opens a copy of the disk, but does not use `target` yet. @pre can_copy(from)
  lone_node(const node& from, std::uint64_t seed, std::shared_ptr<storage::object_target> target,
            const std::string& cluster_id);
  /// A new node of the newest version, without a bucket.
  lone_node(std::uint64_t seed, unix_ms now_ms);

  /// The same node after a power cut. @pre `from` was new.
  lone_node(const lone_node& from, std::uint64_t seed);

  /// Does the background work that is due, and returns when to call it again. @pre it is a copy.
  [[nodiscard]] std::uint64_t work(std::uint64_t now_ns);
  void set_time(unix_ms now_ms) { disk_->set_now_ms(now_ms); }
  /// Lets time pass, in which it writes checkpoints and cleans. @pre it was new.
  void rest(std::uint64_t ms);
  append_outcome write(const append_item& item);
  /// As POST /v1/restore does with a page.
  [[nodiscard]] status restore(std::string_view bytes);
  /// As the cluster's retention would.
  void expire_everything();
  /// As their timeouts would.
  void abort_transactions();
  /// Trims all streams, and sets a deadline. Returns the position at which all records were dead.
  record_offset erase_everything();

  [[nodiscard]] actors::log_store& store() const { return *store_; }
  [[nodiscard]] record_offset erased_to() const { return streams_->counts().erasure.erased_to; }

private:
  void open(const actors::log_store_config& config);
  /// As a leader's replica does.
  void end_removals();
  /// Likewise, for a round of compaction that the disk was copied in.
  void finish_round();
  /// Returns the outcomes of the entry's writes. One without positions is a control entry.
  std::vector<append_outcome> commit(const shared_bytes& payload, std::uint32_t positions);

  const std::unique_ptr<testing::sim_env> disk_;  // has no faults, so its errors are fatal
  std::unique_ptr<actors::log_store> store_;
  std::unique_ptr<actors::stream_store> streams_;
  std::unique_ptr<actors::history_keeper> keeper_;
  unix_ms last_ms_ = 0;  // of the last entry
};

}  // namespace cairn::sim
