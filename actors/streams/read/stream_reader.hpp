// Reads streams: finds runs in the run tables, and their records in the log or in cleaned segments.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "actors/streams/live/liveness.hpp"
#include "storage/base/jumps.hpp"
#include "storage/log/log_reader.hpp"

namespace cairn::actors {

/// The second part of a read that needs the disk: runs whose records are wanted.
struct segment_read {
  /// Null: the runs are in the log, and only the first is sure to be in its segment. A cleaned
  /// file stays on the disk while this refers to it.
  std::shared_ptr<const storage::run_file> cleaned;
  std::vector<storage::run> runs;  ///< at least one; positions rise

  bool operator==(const segment_read&) const = default;
};

/// A read that needs the bucket. It may need more packs than this one.
struct pack_read {
  std::shared_ptr<const storage::run_file> pack;
  read_request request;
};

/// The verified bytes of the first runs of a segment_read. `code` says why there are none:
/// unavailable (they have moved), corruption, io_error, overloaded.
struct segment_records {
  errc code = errc::none;
  std::string detail{};
  std::vector<shared_bytes> bytes{};
};

/// A run that a read of the log has chosen.
struct run_label {
  std::string stream;
  live_range wanted;
  bool may_have_gaps = false;
};

/// What can be decided about a stream's page only with the bytes of its runs.
struct page_rules {
  bool may_have_gaps = false;
  bool needs_record = false;
  std::uint64_t purged_below = 0;  ///< tombstones below this offset are hidden
};

/// What a search has found, until the records arrive.
struct unread_runs {
  segment_read read;
  std::vector<run_label> labels{};  ///< of each run, in a read of the log
  page_rules rules{};               ///< in a read of a stream
  log_jumps jumps{};                ///< in a read of the log
};

struct read_outcome {
  errc code = errc::none;
  std::string detail{};
  /// After a failure it may be of another type. A records_reply then has what was known so far.
  read_reply reply{};
  log_range bounds{};             ///< with offset_trimmed, offset_removed and offset_not_written
  record_offset applied_to{};     ///< the end of the log that the read has seen
  record_offset last_position{};  ///< the last position examined; near the cause of a failure
  std::shared_ptr<const unread_runs> unread{};  ///< with would_block, if only records are missing
  std::shared_ptr<const storage::run_file> pack{};  ///< with would_block, if it needs the bucket
  /// With stream_deleted: this node has not given out the id yet, so it may only be behind.
  bool id_unknown = false;
  bool lost = false;       ///< with corruption: the loss was accepted, so no repair can help
  bool held_back = false;  ///< with unavailable: the end of a transaction will help
  resume_point resume{};   ///< with rolled_back

  /// @pre Its query names `Reply`. It has succeeded, or is a stream_reader's read of records.
  template <class Reply>
  [[nodiscard]] const Reply& as() const {
    return reply_as<Reply>(reply);
  }
};

/// Completes a read with the answer to its `unread`. @pre outcome.unread
void add_records(read_outcome& outcome, segment_records records);

[[nodiscard]] std::uint64_t payload_bytes(const read_reply& reply);

/// Thread-safe. Copies share the log.
class stream_reader {
public:
  stream_reader(std::shared_ptr<const applied_streams> streams,
                std::shared_ptr<const storage::log_reader> log)
      : streams_(std::move(streams)), log_(std::move(log)) {}

  /// Answers from this node's state; `wait` and `linearizable` are handled by the caller. May
  /// return fewer records than there are, for example those before damage, or none in a long gap.
  /// Errors: not_found (stream or cursor), subscription_not_found, stream_deleted, rolled_back,
  /// offset_not_written (beyond the end), offset_trimmed, offset_removed, unavailable, corruption,
  /// io_error, overloaded; would_block if `cached_only` and it would need the disk or take long,
  /// and always if it would need the bucket.
  [[nodiscard]] read_outcome read(const read_request& request, bool cached_only) const;
  /// Like read(), but it also waits for the bucket. unavailable: that has failed.
  [[nodiscard]] read_outcome read_history(const read_request& request) const;
  /// The first part of a read that may wait for the disk. Like read(), but it leaves records to
  /// fetch(), with would_block and `unread`. It reads backup pages and scattered records itself.
  [[nodiscard]] read_outcome find(const read_request& request) const;
  /// The second part. Waits for the disk.
  [[nodiscard]] segment_records fetch(const segment_read& wanted) const;

private:
  std::shared_ptr<const applied_streams> streams_;
  std::shared_ptr<const storage::log_reader> log_;
};

}  // namespace cairn::actors
