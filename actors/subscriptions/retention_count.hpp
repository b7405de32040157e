// Finds where a stream's retention by size ends, if only its live, committed records count. It goes
// from the newest record to the oldest, so a record is replaced if its key was seen before. That
// needs no round of compaction. See docs/internals/upkeep.md.
//
//   while (!count.is_done()) count.take(read(count.query()));
#pragma once

#include "actors/state/upkeep/retention_task.hpp"
#include "actors/streams/read/stream_reader.hpp"

#include <unordered_set>

namespace cairn::actors {

/// Invariant: it has counted only records that were live when the stream ended at `end_offset`. In
/// doubt, as when two keys have one hash, it counts too few. Pure. Owner: one thread at a time.
class retention_count {
public:
  /// With more keys that are not compacted yet, it counts only the compacted part. About 10 MiB.
  static constexpr std::size_t k_keys_max = 250'000;

  explicit retention_count(retention_task task, std::size_t keys_max = k_keys_max);

  [[nodiscard]] bool is_done() const { return windows_.empty(); }
  /// @pre !is_done()
  [[nodiscard]] records_query query() const;
  /// Takes the outcome of query(). False: it has failed, and nothing has changed.
  [[nodiscard]] bool take(const read_outcome& got);
  /// Complete once is_done().
  [[nodiscard]] const v1::RetentionCount& found() const { return found_; }

private:
  struct amount {
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
  };
  /// Offsets that are read forwards, and then judged backwards. It ends where the next one begins.
  struct window {
    std::uint64_t first = 0;
    std::optional<amount> known{};  ///< from the last count
  };
  struct seen_record {
    std::uint64_t offset = 0;
    std::uint64_t append_end = 0;
    std::uint64_t bytes = 0;
    std::optional<std::uint64_t> key{};  ///< a hash, if the record takes part in compaction
    bool deletes = false;
  };

  void start(std::uint64_t end);
  void start_at_compacted();
  void pass_known();
  void collect(const records_reply& page);
  void judge_window();
  void keep(std::uint64_t first, amount more);

  const retention_task task_;
  const std::size_t keys_max_;
  const amount limit_;
  v1::RetentionCount found_;
  std::vector<window> windows_;    // not judged yet; rising
  std::uint64_t next_ = 0;         // the last of them is read up to here
  std::uint64_t end_ = 0;          // and ends here
  std::vector<seen_record> seen_;  // its records so far
  std::unordered_set<std::uint64_t> keys_;
  amount kept_;
  std::uint64_t append_end_ = 0;  // of the record that was kept last
  std::uint64_t read_bytes_ = 0;
};

}  // namespace cairn::actors
