// What becomes of old and of dead records, and what a node reports about it.
#pragma once

#include "storage/base/units.hpp"
#include "storage/objects/object_target.hpp"

namespace cairn::actors {

inline constexpr const char* k_no_history_target =
    "the oldest records are in a bucket, but this node runs without --history-target";

struct history_config {
  /// Segments whose newest record has this age are compressed. 0: never.
  std::uint64_t compress_after_ms = 0;
  /// Dead records leave all files and objects within this time. 0: no deadline.
  std::uint64_t erase_within_ms = 0;
  /// Where records go at the age of `upload_after_ms`. Null: nowhere.
  std::shared_ptr<storage::object_target> target{};
  std::uint64_t upload_after_ms = 86'400'000;
  std::uint64_t cache_bytes = 1024 * k_mib_bytes;
  std::uint64_t table_memory_bytes = 64 * k_mib_bytes;  ///< for the run tables of older records
  std::uint64_t key_table_bytes = 64 * k_mib_bytes;     ///< for a round of compaction
  std::uint64_t table_block_bytes = 16 * k_mib_bytes;   ///< for decoded blocks of run tables
  std::uint64_t open_tables_max = 128;    ///< run tables and cleaned segments that stay open
  std::uint64_t listed_tables_max = 256;  ///< see file_set
  std::uint64_t settle_ms = 0;            ///< see pack_ages; a node has the default of its flag
};

/// The bucket as one node sees it.
struct history_counts {
  record_offset next_position;  ///< all positions below it are in the bucket
  record_offset local_from;     ///< this node has let go of the records below it
  std::uint64_t packs = 0;
  std::uint64_t bytes = 0;
  std::uint64_t record_bytes = 0;  ///< uncompressed
  std::uint64_t trash = 0;         ///< objects that wait for their deletion
  std::uint64_t cache_bytes = 0;
  bool lacks_target = false;  ///< there are packs, and this node cannot read them
  // Since the start.
  std::uint64_t reads = 0;
  std::uint64_t read_bytes = 0;
  std::uint64_t read_failures = 0;
};

struct upload_status {
  std::uint64_t behind_since_ns = 0;  ///< env::monotonic_ns(); 0: no upload is overdue
  std::string trouble;                ///< empty: none
  bool writes = false;                ///< this node leads, and may upload
  bool takes_over = false;            ///< the other fields do not show a takeover's result yet

  [[nodiscard]] std::uint64_t delay_ms(std::uint64_t now_ns) const {
    return behind_since_ns == 0 ? 0 : (now_ns - std::min(now_ns, behind_since_ns)) / 1'000'000;
  }
  /// Adds what the keeper cannot report while it waits for `target`, which may be null.
  [[nodiscard]] upload_status with_silence(const storage::object_target* target,
                                           std::uint64_t now_ns) const {
    constexpr std::uint64_t k_silence_ms_max = 6000;
    const std::uint64_t silence_ms = target == nullptr ? 0 : target->silence_ms();
    if (silence_ms <= k_silence_ms_max) return *this;
    upload_status all = *this;
    if (silence_ms > delay_ms(now_ns))
      all.behind_since_ns = now_ns - std::min(now_ns - 1, silence_ms * 1'000'000);
    all.trouble =
        fmt::format("{} has not served a request for {} s; {}", target->name(), silence_ms / 1000,
                    trouble.empty() ? "check the bucket and the network" : trouble);
    return all;
  }
};

}  // namespace cairn::actors
