// How much room a restore or an undo needs for what it has yet to write.
#pragma once

#include "apps/backup/restore.hpp"

namespace cairn::backup {

/// The disk space of these records before compression, with the headers and index rows of their
/// runs.
[[nodiscard]] std::uint64_t bytes_on_disk(std::uint64_t record_bytes, std::uint64_t runs);
/// True if the cluster's retention neither counts nor trims such a stream. `topic` may be null.
[[nodiscard]] bool is_spared_copy(const stream_settings& settings, const v1::TopicRow* topic);

/// It begins with an upper bound, which counts replaced and aborted records too. One thread at a
/// time.
class copy_size {
public:
  /// By the ids of the plan.
  using by_stream = std::map<std::uint64_t, std::uint64_t>;

  /// `copied_to` has the offsets that an earlier attempt has reached. The references outlive it.
  copy_size(const restore_plan& plan, const run_source& from, const pacer& pace,
            by_stream copied_to);

  /// Makes it exact, by reading the source once. Errors of read_planned(). @pre nothing is written.
  status measure();

  /// On each disk, before compression.
  [[nodiscard]] std::uint64_t disk_bytes() const { return disk_bytes_; }
  /// The part that the cluster's `retention_bytes` counts.
  [[nodiscard]] std::uint64_t capped_bytes() const;
  /// As a quota counts them. @pre nothing is written.
  [[nodiscard]] std::uint64_t bytes_under(std::string_view prefix) const;
  /// The names of the copies.
  [[nodiscard]] name_set streams() const;

  /// Like `cluster`, but calls `check` before each page of records, and then deducts that page.
  /// `ids` are those of the copies. The result refers to this and to `cluster`.
  [[nodiscard]] cluster_access deducting(const cluster_access& cluster, const by_stream& ids,
                                         std::function<status(const copy_size&)> check);

private:
  const restore_plan& plan_;
  const run_source& from_;
  const pacer& pace_;
  by_stream copied_to_;
  by_stream record_bytes_;
  std::set<std::uint64_t> capped_;  // the streams that the cluster's retention does not spare
  std::uint64_t disk_bytes_ = 0;
  std::uint64_t capped_bytes_ = 0;
  bool is_exact_ = false;
};

}  // namespace cairn::backup
