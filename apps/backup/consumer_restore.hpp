// The part of a restore that brings back subscriptions and cursors on the log. Private to this
// folder. See docs/internals/adr/0060-backups.md.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// Translates positions of a backup into those of the cluster. A restore keeps the order of the
/// records, so it is enough to count them. Pure.
class position_map {
public:
  /// Call it for each position before the first run is passed.
  void want(std::uint64_t position) { records_before_.emplace(position, k_all); }
  /// The next restored run, with its position in the backup and its stream's id in the cluster.
  void pass_saved(const proto::saved_run& r);
  /// The next restored run as the cluster has it.
  void pass_stored(const proto::saved_run& r);
  /// The saved runs will be passed again.
  void forget_saved();
  /// False if the cluster has the runs in another order. That happens if a stream of an interrupted
  /// restore is deleted before the restore is resumed.
  [[nodiscard]] bool keeps_order() const { return saved_.digest == stored_.digest; }
  /// The new position of the first restored record at or after `position`, or else `end`.
  /// @pre it was wanted, and keeps_order().
  [[nodiscard]] std::uint64_t translate(std::uint64_t position, std::uint64_t end) const;

private:
  static constexpr std::uint64_t k_all = UINT64_MAX;
  struct tally {
    std::uint64_t records = 0;
    std::uint64_t digest = 0;
    void add(const proto::saved_run& r);
  };

  std::map<std::uint64_t, std::uint64_t> records_before_;  // by position in the backup
  std::uint64_t passed_ = 0;                               // in the backup
  // Wherever the positions in the cluster jump: the records before, and the position.
  std::vector<std::pair<std::uint64_t, std::uint64_t>> jumps_;
  tally saved_;
  tally stored_;
};

/// What the cluster holds when the streams are filled.
struct filled_cluster {
  const position_map& positions;
  std::uint64_t end_position = 0;
  const name_set& others;  ///< streams with records that are not of this restore
  /// The id in the cluster of a stream of the plan.
  std::function<std::uint64_t(std::uint64_t)> id_of;
};

/// Takes those out of the plan that the restore must not write, and notes them. Blocks. Errors of
/// the cluster, which also refuses if its version has no subscriptions.
status choose_consumers(const cluster_access& cluster, const restore_options& options,
                        restore_plan& plan, consumer_summary& summary);

/// Writes the plan's consumers, unless `dry_run`. Can be repeated. Blocks. Errors of the cluster.
status restore_consumers(const cluster_access& cluster, const restore_plan& plan,
                         const filled_cluster& filled, bool dry_run, consumer_summary& summary);

/// The cluster's cursors on the log that select one of `streams`, and its subscriptions that select
/// one of `unplaced`. All have the prefix.
result<consumer_names> consumers_of(const cluster_access& cluster, const std::string& prefix,
                                    const name_set& streams, const name_set& unplaced);

}  // namespace cairn::backup
