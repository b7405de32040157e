// Writes runs with their records to a new file: a cleaned segment, or a pack. A pack has the format
// of a compressed segment, with its token in place of the file's number.
#pragma once

#include "actors/streams/files/stream_files.hpp"
#include "actors/streams/live/live_scan.hpp"
#include "storage/runs/compressed_records.hpp"

#include <map>

namespace cairn::actors {

/// Owner: one thread. An unfinished file is removed. Without runs, there is none.
///
/// Invariant: the runs lie within the file's positions, in order and without overlap. Gap rows
/// reach into those positions. Those of a stream are merged if no run is between them.
class rewriter {
public:
  /// A cleaned segment. `compress` needs proto::k_cluster_version_history.
  rewriter(const stream_files& files, std::uint64_t number, std::uint64_t begin,
           bool compress = false,
           std::uint64_t sync_bytes = storage::block_writer::k_bulk_step_bytes);
  /// A pack. It is built in memory, because the disk may be full.
  rewriter(std::uint64_t token, std::uint64_t begin);

  /// Takes rows in the order of a live_scan, or of several that follow each other. Drops those that
  /// the stream's last gap row covers.
  void add(const storage::run& r, std::string_view bytes);
  /// Like add(), but the gap row only has to follow those of its own stream.
  void add_gap(const storage::run& gap);
  /// Adds the rest of a scan, and returns its outcome.
  [[nodiscard]] status add(live_scan& scan, std::uint64_t step_bytes = k_mib_bytes);
  /// Adds about `step_bytes` of a scan. Returns false if the scan has ended or failed.
  [[nodiscard]] bool add_step(live_scan& scan, std::uint64_t step_bytes);
  /// Changes how much is synced at once. @pre it writes a cleaned segment.
  void set_sync_bytes(std::uint64_t bytes) { to_.set_step_bytes(bytes); }
  /// With a generous allowance for its table.
  [[nodiscard]] std::uint64_t size_bytes() const {
    return to_.size_bytes() + (compressor_ ? compressor_->unwritten_bytes() : 0) +
           row_count() * sizeof(storage::run);
  }
  /// The same without compression.
  [[nodiscard]] std::uint64_t plain_bytes() const {
    return record_bytes_ + row_count() * sizeof(storage::run);
  }

  /// Ends a segment at position `end`. Durable on return. disk_full, io_error.
  [[nodiscard]] result<std::shared_ptr<storage::run_file>> finish(std::uint64_t end);
  /// Ends a pack where `row` does, adds its sizes and times to `row`, and returns its bytes.
  [[nodiscard]] std::string finish(v1::PackRow& row);

private:
  [[nodiscard]] std::size_t row_count() const { return runs_.size() + open_gaps_.size(); }
  [[nodiscard]] bool joins_gap(const storage::run& r);
  void place_gaps();
  void end_records(std::uint64_t end);

  const stream_files* files_ = nullptr;  // null: a pack
  storage::run_file_info info_;          // `end` follows the last run
  storage::block_writer to_;
  std::optional<storage::record_compressor> compressor_;  // writes to to_
  storage::packed_runs runs_;  // the gap rows are out of order until place_gaps()
  std::map<std::uint64_t, storage::run> open_gaps_;  // by stream, if its last row is one
  std::size_t gap_count_ = 0;                        // with the open ones
  std::uint64_t record_bytes_ = 0;
};

}  // namespace cairn::actors
