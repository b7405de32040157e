// Reads streams: finds runs in the run tables, and their records in the log or in cleaned segments.
#pragma once

#include "actors/streams/applied_streams.hpp"
#include "storage/log/log_reader.hpp"

namespace cairn::actors {

struct read_outcome {
  errc code = errc::none;
  std::string detail{};
  read_reply reply{};             ///< may be incomplete after a failure
  record_offset applied_to{};     ///< the end of the log that the read has seen
  record_offset last_position{};  ///< the last position examined; near the cause of a failure
};

/// Live runs of one table, in the order of their positions.
struct live_runs {
  std::vector<storage::run> runs;
  std::vector<shared_bytes> bytes;  ///< of each run, if asked for; trimmed records are cut
  std::uint64_t next = 0;           ///< the position where the search continues
  std::uint64_t live_bytes = 0;     ///< estimated; 0 only without runs
  std::uint64_t dead_bytes = 0;
  bool can_expire = false;  ///< retention will remove at least one of them
};

/// Thread-safe. Copies share the log.
class stream_reader {
public:
  stream_reader(std::shared_ptr<const applied_streams> streams,
                std::shared_ptr<const storage::log_reader> log)
      : streams_(std::move(streams)), log_(std::move(log)) {}

  /// Answers from this node's state; `wait` and `linearizable` are handled by the caller. May
  /// return fewer records than there are, for example those before damage. Errors: not_found
  /// (stream or cursor), stream_deleted, offset_not_written (beyond the end), offset_trimmed,
  /// corruption, io_error, overloaded; would_block if `cached_only` and it would need the disk or
  /// take long.
  [[nodiscard]] read_outcome read(const read_request& request, bool cached_only) const;

  /// The first live runs in the positions [from, end), with about `bytes_max` of their bytes (0:
  /// without bytes). There may be none although `next < end`. @pre from < end; both are applied.
  [[nodiscard]] result<live_runs> read_live(std::uint64_t from, std::uint64_t end,
                                            std::uint64_t bytes_max) const;

private:
  std::shared_ptr<const applied_streams> streams_;
  std::shared_ptr<const storage::log_reader> log_;
};

}  // namespace cairn::actors
