// Writes a copy into a cluster, whatever its source. See docs/internals/adr/0112-one-writer.md.
#pragma once

#include "apps/copy/guards.hpp"
#include "apps/copy/page_sender.hpp"
#include "apps/copy/runs.hpp"

namespace cairn::copying {

/// One attempt. Its steps are check(), open(), fill(), compare() and finish(), and each aborts
/// unless the one before has succeeded. So no copy escapes the guards, and clients get none that
/// was not compared. An attempt may stop anywhere: a new writer for the same source resumes it.
///
/// One thread. Every call blocks, and may fail with the errors of the cluster and the source.
class writer {
public:
  /// The references outlive it.
  writer(const cluster_access& cluster, copy_source& from, guard_options options, pacer& pace);

  /// Updates there(). Call it before check(), unless the source yields only what the copy lacks.
  /// already_exists: one of the names has the mark of another copy.
  status list();
  [[nodiscard]] const destination& there() const { return there_; }

  /// Runs the guards, and changes nothing. With `reads_all`, it first reads the whole source.
  status check(bool reads_all = false);
  /// Creates these streams in this order, empty and marked. `ids` has only whole topics. It may be
  /// repeated at any later step, to store changed rows of topics. The node first deletes the
  /// unfinished copy that has the id `dropped`, where the mark allows that.
  status open(std::span<const std::uint64_t> ids, std::uint64_t dropped = 0);
  /// Lists the streams, and writes what they lack. Also the errors of run_guards().
  status fill();
  /// corruption: the cluster has other records than the source; not_found: its retention has
  /// removed some that cannot be compared again; already_exists: a stream has lost its mark. For a
  /// growing source, it may be repeated, and unavailable means that another command has interfered.
  status compare();
  /// Commits the offsets of groups, and opens the streams for clients.
  status finish();

  /// For copy_source::read(). Skips what an earlier attempt has written.
  status add(proto::saved_run r);
  /// Waits until all added runs are committed. Only then may the source use the cluster, or change
  /// its contents.
  status flush() { return runs_ ? runs_->flush() : status(); }

  /// Name the wanted positions before fill(), and translate them after compare().
  [[nodiscard]] position_map& positions() { return positions_; }
  /// True if retention had removed copied records of this stream at the latest list. @pre filled.
  [[nodiscard]] bool has_lost_start(std::uint64_t id) const;

private:
  enum class stage : std::uint8_t { created, checked, opened, filled, compared, finished };
  struct progress {
    std::uint64_t copy_id = 0;
    std::uint64_t resumed_at = 0;             // the copy's end before this attempt
    std::optional<std::uint64_t> next{};      // the offset of the source's next run
    std::optional<std::uint64_t> gaps_end{};  // of the gaps with which the source begins
    std::uint64_t digest = 0;
  };

  status reach(stage next, status outcome);
  void add_to_digest(std::uint64_t& digest, const proto::saved_run& r) const;
  status write_records(std::string_view body);
  [[nodiscard]] status compare_page(const proto::backup_page& sent) const;
  [[nodiscard]] status compare_ends() const;
  status compare_digests();
  status leave_out_expired(range_set read);
  [[nodiscard]] status send_group(const v1::SavedKafka::Group& group) const;

  const cluster_access& cluster_;
  copy_source& from_;
  const source_traits traits_;
  const copy_contents& contents_;
  const guard_options options_;
  pacer& pace_;
  const std::launch sending_;
  stage stage_ = stage::created;
  std::unordered_map<std::string, std::uint64_t> ids_by_name_;
  std::unordered_map<std::uint64_t, std::uint64_t> ids_by_copy_;
  std::unordered_map<std::uint64_t, progress> progress_;
  destination there_;
  std::uint64_t first_position_ = 0;  // of the runs to compare
  std::uint64_t sent_at_bytes_ = 0;   // of `pace_`
  position_map positions_;
  std::optional<guarded_copy> guarded_;
  std::optional<page_sender> runs_;  // only during fill()
};

// These send a command that changes only the log's time. unsupported: the cluster's version cannot
// store topics and groups, or gaps and transactions.
status probe_kafka(const cluster_access& cluster);
status probe_gaps(const cluster_access& cluster);

/// Adds this gap to an unfinished stream, so that its end fits no source and no writer can finish
/// it. not_found: the stream is finished or deleted.
status abandon(const cluster_access& cluster, const proto::saved_range& gap);

}  // namespace cairn::copying
