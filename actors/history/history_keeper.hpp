// Moves old records to the bucket, and keeps the bucket tidy. Every member finds the records that
// are due, and confirms new packs. On the leader, a bucket_leader does the rest. No CAF and no
// threads, so both the HistoryActor and the simulator can drive it. See
// docs/internals/adr/0091-history-in-a-bucket.md.
//
// It acts only on applied state, never on the outcome of a command. So a lost answer, a crash or a
// deposed leader can repeat or waste work, but cannot remove an object that is needed.
#pragma once

#include "actors/history/bucket_leader.hpp"
#include "actors/raft/configuration.hpp"

namespace cairn::actors {

struct history_keeper_config {
  history_config history;  ///< with a target
  pack_limits pack;        ///< the span holds only while the cluster has a retention by age
  std::string log_directory;
  std::string cluster_id;
  std::uint64_t segment_bytes = 0;  ///< of the log
};

struct log_store_config;

/// Packs get the size and the span of the log's segments. @pre `log` has a target.
[[nodiscard]] history_keeper_config keeper_config(const log_store_config& log,
                                                  std::string cluster_id);

/// Owner: one thread, which may wait for the network. Nothing here is durable.
class history_keeper {
public:
  /// `env` must outlive this. @pre a stream_store has loaded `streams`.
  history_keeper(storage::env& env, history_keeper_config config,
                 std::shared_ptr<applied_streams> streams,
                 std::shared_ptr<const storage::log_reader> log);

  void set_leading(bool leads);
  void set_voters(raft::node_id self, std::vector<raft::node_id> voters);
  /// Call it before set_leading(), and whenever the members change.
  void set_standbys(const raft::configuration& members);
  /// True while this node refuses appends for lack of space.
  void set_disk_full(bool is_full) { disk_is_full_ = is_full; }
  /// With any outcome.
  void command_ended(errc code);
  /// Does the work that is due, up to about one pack's worth.
  [[nodiscard]] history_effects work();

private:
  [[nodiscard]] history_facts look() const;
  [[nodiscard]] std::string worst_trouble(const history_facts& now) const;
  void survey(history_facts& now, history_effects& out);
  [[nodiscard]] std::uint64_t bytes_only_on_disk() const;
  [[nodiscard]] bool lacks_room_to_wait() const;

  const history_keeper_config config_;
  history_context node_;
  pack_confirmer confirmer_{node_};
  std::optional<bucket_leader> leader_;  // exactly while this node leads
  std::uint64_t command_until_ns_ = 0;   // no other is submitted before
  bool disk_is_full_ = false;

  upload_survey survey_{0, config_.pack};
  cluster_settings surveyed_with_;
  std::uint64_t behind_since_ns_ = 0;
  backoff surveys_;
};

}  // namespace cairn::actors
