// Run tables find records: (stream, offset) or position -> run. Each covers a range of positions.
// The newest one is in memory; the others are files that never change. See
// docs/internals/adr/0040-streams.md.
#pragma once

#include "storage/base/latest.hpp"
#include "storage/files/block_file.hpp"
#include "storage/runs/packed_runs.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

namespace cairn::storage {

/// Thread-safe. Returns the same errors as block_reader.
class run_table {
public:
  explicit run_table(std::uint64_t first_position) : begin(first_position) {}
  virtual ~run_table() = default;

  /// Appends the first `count_max` runs of `stream` that `from` keeps, with gap rows.
  [[nodiscard]] virtual status find(std::uint64_t stream, const run_floor& from,
                                    std::size_t count_max, bool cached_only,
                                    std::vector<run>& to) const = 0;
  /// Appends the first `count_max` runs that end after `position` and are not older than `time_ms`.
  /// Leaves out gap rows.
  [[nodiscard]] virtual status scan(std::uint64_t position, std::uint64_t time_ms,
                                    std::size_t count_max, bool cached_only,
                                    std::vector<run>& to) const = 0;
  /// The same with gap rows. The last ones may have positions after the table's end.
  [[nodiscard]] virtual status scan_rows(std::uint64_t position, std::size_t count_max,
                                         std::vector<run>& to) const = 0;

  const std::uint64_t begin;
};

/// Adding never waits for more than a few thousand runs to be looked at.
class memory_run_table final : public run_table {
public:
  /// With `cached_only`, find() returns would_block if more runs are new since the last find().
  static constexpr std::size_t k_quick_runs_max = 8192;

  explicit memory_run_table(std::uint64_t first_position);
  ~memory_run_table() override;

  /// @pre positions rise.
  void add(std::span<const run> runs);
  /// These two must not be called while another thread adds runs.
  [[nodiscard]] std::size_t size() const { return runs_.size(); }
  [[nodiscard]] const packed_runs& runs() const { return runs_; }
  /// The time of its oldest run. UINT64_MAX: it has none.
  [[nodiscard]] std::uint64_t oldest_ms() const;

  status find(std::uint64_t stream, const run_floor& from, std::size_t count_max, bool cached_only,
              std::vector<run>& to) const override;
  status scan(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
              bool cached_only, std::vector<run>& to) const override;
  status scan_rows(std::uint64_t position, std::size_t count_max,
                   std::vector<run>& to) const override;

private:
  struct by_stream;

  void collect(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max, bool with_gaps,
               std::vector<run>& to) const;

  mutable std::mutex mutex_;
  packed_runs runs_;
  std::uint64_t oldest_ms_ = UINT64_MAX;
  std::uint64_t last_ms_ = 0;
  bool by_time_ = true;  // false: restored runs are older than those before them
  const std::unique_ptr<by_stream> by_stream_;
};

/// The manifest's description of a run file.
struct run_file_info {
  std::uint64_t number = 0;  ///< names the file
  /// The file is a cleaned segment: it has the records, too. Otherwise they are in the log.
  bool cleaned = false;
  std::uint64_t begin = 0;  ///< positions [begin, end)
  std::uint64_t end = 0;
  std::uint64_t file_bytes = 0;  ///< 0: no runs, and no file
  std::uint64_t directory_at = 0;
  std::uint64_t log_bytes = 0;         ///< of its entries; 0 if cleaned
  std::uint64_t run_bytes = 0;         ///< sum of the runs' stored_bytes()
  std::uint64_t void_bytes = 0;        ///< part of log_bytes that no reader will ever need
  std::uint64_t first_ms = 0;          ///< of the first run; 0 if the runs are not sorted by time
  std::uint64_t last_ms = 0;           ///< of the newest run
  std::uint64_t compressed_bytes = 0;  ///< of the blocks of records; 0: they are not compressed
  std::uint64_t run_count = 0;         ///< known only if compressed
  std::uint64_t gap_span = 0;          ///< the largest of its rows; not known for a pack

  [[nodiscard]] std::string name() const;
  [[nodiscard]] bool may_have_older(std::uint64_t time_ms) const {
    return file_bytes != 0 && first_ms < time_ms;
  }
  [[nodiscard]] std::uint64_t disk_bytes() const { return file_bytes + log_bytes; }
  [[nodiscard]] bool compressed() const { return compressed_bytes != 0; }
  [[nodiscard]] run_coding coding() const {
    return compressed() ? run_coding::compact : run_coding::plain;
  }
  /// Where the records end and the table starts.
  [[nodiscard]] std::uint64_t table_at() const {
    return compressed() ? compressed_bytes : cleaned ? run_bytes : 0;
  }
  [[nodiscard]] std::uint64_t saved_bytes() const {
    return compressed() ? run_bytes - std::min(run_bytes, compressed_bytes) : 0;
  }
  /// About what disk_bytes() would be without compression. The work of a rewrite grows with it.
  [[nodiscard]] std::uint64_t plain_bytes() const;
};

/// Passes the bytes of a table that starts at byte `at` of its file to `take`, piece by piece.
/// Completes `info`. @pre `runs` are sorted by position.
void encode_table(const packed_runs& runs, std::uint64_t at, run_file_info& info,
                  const std::function<void(std::string_view)>& take);

/// Appends the table to `to`, finishes the file, and completes `info`. @pre `runs` are sorted by
/// position.
[[nodiscard]] status write_run_file(block_writer& to, const packed_runs& runs, run_file_info& info);

/// Added to the `bytes_before` of one stream's runs when they are read. It may wrap around.
struct byte_shift {
  std::uint64_t stream = 0;
  std::uint64_t bytes = 0;
};

/// What the run files of one directory share. Thread-safe.
struct table_cache {
  using block = std::shared_ptr<const std::vector<run>>;

  table_cache(std::uint64_t files_max, std::uint64_t bytes_max);

  /// Notes that a block was wanted in vain. True if it is worth keeping: it would still be here if
  /// it had been kept the last time. `missed` belongs to the block, and starts at 0.
  [[nodiscard]] bool admits(std::atomic<std::uint32_t>& missed);

  kept_files files;
  /// All that run_file::memory_bytes() has ever risen by.
  std::atomic<std::uint64_t> loaded_bytes = 0;
  /// Verified and decoded, by the file's number and the block's first byte.
  lru_cache<std::pair<std::uint64_t, std::uint64_t>, block> blocks;

private:
  const std::uint64_t blocks_max_;
  std::atomic<std::uint32_t> misses_ = 0;  // may wrap around
};

/// The first run of each block stays in memory after the first use. Only find() and scan() use
/// cached blocks, so background work neither displaces them nor overlooks damage.
class run_file final : public run_table {
public:
  /// Without a `cache`, each call opens the file and reads it.
  run_file(env& env, const std::string& directory, const run_file_info& facts,
           std::shared_ptr<table_cache> cache = nullptr);
  /// A file that is not on the disk. Its functions also return the errors of `from`.
  run_file(env& env, std::string name, const run_file_info& facts,
           std::shared_ptr<byte_source> from, byte_shift shifted);
  ~run_file() override { leave_cache(); }

  status find(std::uint64_t stream, const run_floor& from, std::size_t count_max, bool cached_only,
              std::vector<run>& to) const override;
  status scan(std::uint64_t position, std::uint64_t time_ms, std::size_t count_max,
              bool cached_only, std::vector<run>& to) const override;
  status scan_rows(std::uint64_t position, std::size_t count_max,
                   std::vector<run>& to) const override;
  /// All that scan_rows() finds.
  [[nodiscard]] result<packed_runs> rows_from(std::uint64_t position) const;
  /// Appends the verified bytes of each run, and stops at the first failure. With `cached_only`, it
  /// also returns would_block if it had much to decompress. @pre info.cleaned; positions rise.
  [[nodiscard]] status read(std::span<const run> runs, bool cached_only,
                            std::vector<shared_bytes>& to) const;
  // These let the disk begin what a later call needs, and leave any error to that call.
  /// For the first search after unload(). Does not wait.
  void will_load() const;
  /// For the stream's first runs. Waits only for what will_load() has begun.
  void will_find(std::uint64_t stream) const;
  /// For read(). Does not wait.
  void will_read(std::span<const run> runs) const;

  /// Reads the whole file from the disk.
  [[nodiscard]] status verify() const;

  [[nodiscard]] std::uint64_t memory_bytes() const;
  /// env::monotonic_ns() at the last search through the cache; 0: there was none.
  [[nodiscard]] std::uint64_t used_ns() const { return used_ns_; }
  /// Closes the file, and frees its first runs and its blocks, until the next use.
  void unload() const;
  /// An estimate of what cleaning would free, from live_bytes.
  [[nodiscard]] std::uint64_t dead_bytes() const;

  const run_file_info info;
  const std::string path;
  const std::shared_ptr<byte_source> source;  ///< null: it is on the disk
  const byte_shift shift;
  std::atomic<std::uint64_t> live_bytes;  ///< part of info.run_bytes, at the cleaner's last check

private:
  /// The first half of the blocks is ordered by position, the second by stream.
  struct block_list {
    struct use {
      std::atomic<std::uint32_t> missed = 0;    // see table_cache
      std::atomic<bool> may_be_cached = false;  // saves most misses the cache's lock
    };
    packed_runs firsts;
    std::vector<std::uint64_t> starts;  // and the end of the last block
    mutable std::vector<use> uses;
    std::uint64_t memory_bytes = 0;

    /// The blocks [first, end) that may have runs of the stream.
    [[nodiscard]] std::pair<std::size_t, std::size_t> of_stream(std::uint64_t stream) const;
  };

  [[nodiscard]] block_reader open(table_cache* cache, bool cached_only) const;
  [[nodiscard]] bool decode(std::string_view bytes, std::vector<run>& to,
                            std::uint64_t last_stream = UINT64_MAX) const;
  [[nodiscard]] result<std::shared_ptr<const block_list>> blocks(bool cached_only) const;
  /// Replaces `rows`. See decode_runs().
  [[nodiscard]] status read_block(block_reader& file, const block_list& list, std::size_t i,
                                  std::vector<run>& rows,
                                  std::uint64_t last_stream = UINT64_MAX) const;
  void leave_cache() const;
  /// Takes the runs from the first that is not `before`: those of `stream`, or else by position.
  /// `cache` may be null.
  template <class Before>
  [[nodiscard]] status search(table_cache* cache, std::optional<std::uint64_t> stream,
                              Before before, std::size_t count_max, bool cached_only,
                              std::vector<run>& to, bool with_gaps = true) const;

  env& env_;
  mutable latest<block_list> directory_;
  std::shared_ptr<table_cache> cache_;  // may be null
  mutable std::atomic<std::uint64_t> used_ns_ = 0;
};

}  // namespace cairn::storage
