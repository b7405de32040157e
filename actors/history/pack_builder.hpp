// Builds a pack in memory, because the disk may be full. A pack has the format of a compressed
// segment, with its token in place of the file's number.
#pragma once

#include "actors/state/history_table.hpp"
#include "actors/streams/files/pack_reader.hpp"
#include "actors/streams/read/stream_reader.hpp"
#include "storage/runs/compressed_records.hpp"

namespace cairn::actors {

/// What a run adds to the size of a pack besides its records, for limits on time and memory.
inline constexpr std::uint64_t k_pack_row_bytes = 40;

struct built_pack {
  v1::PackRow row;
  std::string bytes;  ///< empty: no run is live
};

/// Owner: one thread. Add in the order of positions, and give up after an error.
class pack_builder {
public:
  /// `wanted` has the job, the token and the positions. `streams` and `reader` must outlive this.
  pack_builder(v1::PackRow wanted, const applied_streams& streams, const stream_reader& reader);

  /// Adds all live runs of the positions from this node's files. Errors of read_live(), with the
  /// place in failed_at(). unavailable: the node has let go of some.
  [[nodiscard]] status add_own();
  /// Adds the live runs of an older pack. Waits for the bucket, and returns its errors. With
  /// `lost`, it adds only the runs which that pack can have had.
  [[nodiscard]] status add_pack(const storage::run_file& pack, const v1::PackRow* lost = nullptr);
  [[nodiscard]] built_pack finish();

  [[nodiscard]] record_offset failed_at() const { return failed_at_; }

private:
  void add(storage::run r, std::string_view bytes);

  const applied_streams& streams_;
  const stream_reader& reader_;
  v1::PackRow row_;
  storage::block_writer to_;
  storage::record_compressor compressor_;  // writes to to_
  std::vector<storage::run> runs_;
  record_offset failed_at_;
};

/// Calls `visit` for all runs of a pack, some at a time. Ends with the first error of either.
[[nodiscard]] status scan_pack(const storage::run_file& pack,
                               const std::function<status(std::vector<storage::run>&)>& visit);

}  // namespace cairn::actors
