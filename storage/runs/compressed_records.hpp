// The records of a compressed segment: the bytes of its runs, cut into blocks of one zstd frame
// each. A run's `at` names its first block and its place in it, so a read needs no other index.
// See docs/internals/formats/streams.md.
#pragma once

#include "storage/base/units.hpp"
#include "storage/runs/run_table.hpp"

struct ZSTD_CCtx_s;

namespace cairn::storage {

/// Before compression. Larger blocks are a little smaller on disk, but slow down scattered reads.
inline constexpr std::uint64_t k_compressed_block_bytes = 32 * k_kib_bytes;

/// Owner: one thread. `to` must outlive it, and reports all errors.
class record_compressor {
public:
  record_compressor(block_writer& to, std::uint64_t file_number);

  /// Returns the `at` of the run with these bytes.
  [[nodiscard]] std::uint64_t add(std::string_view bytes);
  /// Writes the block that is begun, if any. Call it after the last run.
  void flush();
  [[nodiscard]] std::uint64_t unwritten_bytes() const { return block_.size(); }

private:
  block_writer& to_;
  const std::uint64_t file_number_;
  const std::unique_ptr<ZSTD_CCtx_s, std::size_t (*)(ZSTD_CCtx_s*)> context_;
  std::string block_;  // always smaller than k_compressed_block_bytes between calls
};

/// About how many full blocks a read of these runs decompresses. @pre positions rise.
[[nodiscard]] std::uint64_t compressed_blocks_of(std::span<const run> runs);

/// Lets the disk begin to read the blocks of this run.
void will_read_compressed(block_reader& file, const run& r);

/// Appends the verified bytes of each run, and stops at the first failure. Errors: those of `file`.
/// Thread-safe. @pre info.compressed(); positions rise.
[[nodiscard]] status read_compressed(block_reader& file, const run_file_info& info,
                                     std::span<const run> runs, std::vector<shared_bytes>& to);

}  // namespace cairn::storage
