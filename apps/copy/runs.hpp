// Arithmetic on the offsets and positions of runs. Pure.
#pragma once

#include "proto/backup_page.hpp"

#include <map>
#include <span>

namespace cairn::copying {

/// Removes the first `count` offsets from the run, and returns them. A part without records is a
/// gap. @pre count <= r.count.
proto::saved_run split_off(proto::saved_run& r, std::uint64_t count);

/// Offsets of streams. Invariant: its ranges neither overlap nor touch. Pure.
class range_set {
public:
  void add(proto::saved_range range);
  void add(std::span<const proto::saved_range> ranges);
  /// The first range that overlaps the run, cut to it.
  [[nodiscard]] std::optional<proto::saved_range> first_in(const proto::saved_run& r) const;
  [[nodiscard]] std::vector<proto::saved_range> all() const;
  [[nodiscard]] std::size_t size() const { return firsts_.size(); }

private:
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> firsts_;  // by stream and end
};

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

}  // namespace cairn::copying
